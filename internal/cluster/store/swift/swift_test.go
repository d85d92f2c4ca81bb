package swift_test

import (
	"context"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/cluster/store/swift"
	"github.com/muster-dev/muster/internal/testing/storetest"
)

type object = map[string]any

// fake answers as Keystone and Swift do (api-ref of object-store: "Show container details and list objects", "Get object content
// and metadata"): lists by prefix, delimiter and marker, in pages of seven.
type fake struct {
	*mem.Store
	url string
}

func newFake(t *testing.T) *fake {
	f := &fake{Store: &mem.Store{Name: "swift"}}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v3/auth/tokens", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Subject-Token", "hush")
		w.WriteHeader(http.StatusCreated)
		endpoint := object{"interface": "public", "region": "R", "region_id": "R", "url": f.url + "/v1/AUTH_7"}
		json.NewEncoder(w).Encode(object{"token": object{
			"expires_at": time.Now().Add(time.Hour).UTC().Format(time.RFC3339),
			"catalog":    []object{{"type": "object-store", "name": "swift", "id": "s", "endpoints": []object{endpoint}}},
		}})
	})
	mux.HandleFunc("GET /v1/AUTH_7/kops", f.list)
	mux.HandleFunc("GET /v1/AUTH_7/kops/", func(w http.ResponseWriter, r *http.Request) {
		o, err := f.Get(r.Context(), strings.TrimPrefix(r.URL.Path, "/v1/AUTH_7/kops/state/"))
		if err != nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("Etag", etag(o.Data))
		w.Header().Set("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
		w.Write(o.Data)
	})
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	f.url = srv.URL
	return f
}

func etag(data []byte) string { return fmt.Sprintf("%x", md5.Sum(data)) }

func (f *fake) list(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if r.Header.Get("X-Auth-Token") != "hush" || q.Get("format") != "json" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	keys, _ := f.List(r.Context(), "")
	var names []string
	for _, k := range keys {
		rest, ok := strings.CutPrefix("state/"+k, q.Get("prefix"))
		if !ok {
			continue
		}
		if before, _, deeper := strings.Cut(rest, "/"); deeper && q.Get("delimiter") == "/" {
			rest = before + "/"
		}
		names = append(names, q.Get("prefix")+rest)
	}
	slices.Sort(names)
	page := []object{}
	for _, n := range slices.Compact(names) {
		switch {
		case n <= q.Get("marker") || len(page) == 7:
		case q.Get("delimiter") == "/" && strings.HasSuffix(n, "/"):
			page = append(page, object{"subdir": n})
		default:
			page = append(page, object{"name": n, "hash": "x", "bytes": 1})
		}
	}
	json.NewEncoder(w).Encode(page)
}

func (f *fake) open(t *testing.T, container string) (*swift.Store, error) {
	env := map[string]string{"OS_AUTH_URL": f.url + "/v3", "OS_USERNAME": "kops", "OS_PASSWORD": "hush-hush", "OS_PROJECT_ID": "7", "OS_DOMAIN_NAME": "Default", "OS_REGION_NAME": "R"}
	return swift.Open(t.Context(), swift.Config{Container: container, Prefix: "state", Login: openstack.FromEnv("", func(k string) string { return env[k] })})
}

// written pairs the store with a separate writer that reports the same versions.
type written struct {
	*swift.Store
	f  *fake
	mu *sync.Mutex
}

// Put implements store.Store.
func (s written) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.compare(ctx, key, old); err != nil {
		return "", err
	}
	_, err := s.f.Put(ctx, key, data, store.Any)
	return store.Version(etag(data)), err
}

// Delete implements store.Store.
func (s written) Delete(ctx context.Context, key string, old store.Version) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.f.Get(ctx, key); err != nil {
		return err
	}
	if err := s.compare(ctx, key, old); err != nil {
		return err
	}
	return s.f.Delete(ctx, key, store.Any)
}

func (s written) compare(ctx context.Context, key string, old store.Version) error {
	if old == store.Any {
		return nil
	}
	o, err := s.f.Get(ctx, key)
	if is := store.Version(etag(o.Data)); err == nil && is != old || err != nil && old != store.Absent {
		return store.ErrConflict
	}
	return nil
}

func TestWhatOthersWroteIsRead(t *testing.T) {
	storetest.Run(t, storetest.Knobs{Editors: 20}, func(t *testing.T) store.Store {
		f := newFake(t)
		s, err := f.open(t, "kops")
		if err != nil {
			t.Fatal(err)
		}
		return written{s, f, &sync.Mutex{}}
	})
}

func TestWritesFailAsUnsupported(t *testing.T) {
	f := newFake(t)
	s, err := f.open(t, "kops")
	if err != nil {
		t.Fatal(err)
	}
	if s.URL() != "swift://kops/state" {
		t.Errorf("it calls itself %s", s.URL())
	}
	_, err = s.Put(t.Context(), "a/config", []byte("x"), store.Any)
	for _, err := range []error{err, s.Delete(t.Context(), "a/config", store.Any)} {
		if !errors.Is(err, store.ErrUnsupported) || !strings.Contains(err.Error(), "change the cluster with kops") {
			t.Errorf("got %v", err)
		}
	}
}

func TestAContainerThatIsNotThereIsNamed(t *testing.T) {
	_, err := newFake(t).open(t, "other")
	var storeErr *store.Error
	if !errors.As(err, &storeErr) || !strings.Contains(err.Error(), `no container "other"`) {
		t.Errorf("got %v", err)
	}
}
