package swift_test

import (
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/guard"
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
	mux.HandleFunc("/v1/AUTH_7/kops/state/{key...}", f.serveObject)
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	f.url = srv.URL
	return f
}

// unanswered is the object whose deletion succeeds, and is answered by a gateway's error.
const unanswered = "atlas/unanswered"

// serveObject has a replica that lacks all objects, which answers unless it is asked for the newest.
func (f *fake) serveObject(w http.ResponseWriter, r *http.Request) {
	key := r.PathValue("key")
	switch o, err := f.Get(r.Context(), key); {
	case r.Method == http.MethodPut:
		data, _ := io.ReadAll(r.Body)
		f.Put(r.Context(), key, data, store.Any)
		w.Header().Set("Etag", etag(data))
		w.WriteHeader(http.StatusCreated)
	case err != nil, r.Method == http.MethodGet && r.Header.Get("X-Newest") != "true":
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		if f.Delete(r.Context(), key, store.Any); key == unanswered {
			w.WriteHeader(http.StatusBadGateway)
		}
	default:
		w.Header().Set("Etag", etag(o.Data))
		w.Header().Set("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
		w.Write(o.Data)
	}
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

func TestGuardedItIsAStore(t *testing.T) {
	storetest.Run(t, storetest.Knobs{Editors: 20}, func(t *testing.T) store.Store {
		s, err := newFake(t).open(t, "kops")
		if err != nil {
			t.Fatal(err)
		}
		return guard.New(s, guard.Config{ListingsLag: true})
	})
}

func TestADeletionWhoseAnswerIsLostIsNotRepeated(t *testing.T) {
	s, err := newFake(t).open(t, "kops")
	if err == nil {
		_, err = s.Put(t.Context(), unanswered, nil, store.Any)
	}
	if err == nil {
		err = s.Delete(t.Context(), unanswered, store.Any)
	}
	if !errors.Is(err, store.ErrTransient) {
		t.Errorf("got %v", err)
	}
}

func TestAContainerThatIsNotThereIsNamed(t *testing.T) {
	_, err := newFake(t).open(t, "other")
	var storeErr *store.Error
	if !errors.As(err, &storeErr) || !strings.Contains(err.Error(), `no container "other"`) {
		t.Errorf("got %v", err)
	}
}
