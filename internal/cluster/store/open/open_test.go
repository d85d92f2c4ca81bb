package open_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/guard"
	"github.com/muster-dev/muster/internal/cluster/store/open"
)

func getenv(env map[string]string) func(string) string {
	return func(key string) string { return env[key] }
}

func TestEachSchemeHasItsDriver(t *testing.T) {
	var asked atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(r.URL.Path)
		_, _ = w.Write([]byte("{}"))
	}))
	defer server.Close()
	s3 := map[string]string{"S3_ENDPOINT": server.URL, "S3_REGION": "x", "S3_ACCESS_KEY_ID": "k", "S3_SECRET_ACCESS_KEY": "s"}
	dir := t.TempDir()
	for where, env := range map[string]map[string]string{
		"file://" + dir:           nil,
		"memory://x":              nil,
		"s3://kops-state":         s3,
		"s3://kops-state/some/us": s3,
		"do://kops-state":         s3,
		"linode://kops-state":     s3,
		"hos://kops-state":        s3,
		"scw://kops-state":        s3,
		"gs://kops-state/deep":    {"STORAGE_EMULATOR_HOST": strings.TrimPrefix(server.URL, "http://")},
	} {
		s, err := open.Store(t.Context(), where, open.Config{Getenv: getenv(env)})
		if err != nil {
			t.Errorf("%s: %v", where, err)
			continue
		}
		if s.URL() != where {
			t.Errorf("%s calls itself %s", where, s.URL())
		}
		if _, guarded := open.Driver(s).(*guard.Store); guarded != (env["S3_ENDPOINT"] != "") {
			t.Errorf("%s: guarded is %v", where, guarded)
		}
	}
	if asked.Load() != "/storage/v1/b/kops-state/o" {
		t.Errorf("the emulator of Google was asked %v", asked.Load())
	}
}

// The answers are those of the Identity API v3, "Password authentication with scoped authorization", and of an empty container.
func TestSwiftIsOpenedWithTheVariablesOfAnOpenrcFile(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v3/auth/tokens", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Subject-Token", "hush")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, `{"token": {"catalog": [{"type": "object-store", "endpoints": [{"interface": "public", "url": "http://%s/v1/AUTH_7"}]}]}}`, r.Host)
	})
	mux.HandleFunc("GET /v1/AUTH_7/kops", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "[]") })
	server := httptest.NewServer(mux)
	defer server.Close()
	s, err := open.Store(t.Context(), "swift://kops/prod", open.Config{Getenv: getenv(map[string]string{
		"OS_AUTH_URL": server.URL + "/v3", "OS_USERNAME": "kops", "OS_PASSWORD": "hush", "OS_USER_DOMAIN_NAME": "Default", "OS_PROJECT_ID": "7",
	})})
	if err != nil || s.URL() != "swift://kops/prod" {
		t.Errorf("%v, %v", s, err)
	}
}

func TestAnEndpointWithoutASchemeIsReachedByTLS(t *testing.T) {
	_, err := open.Store(t.Context(), "do://kops-state", open.Config{Getenv: getenv(map[string]string{
		"S3_ENDPOINT": "fra1.example.com", "S3_REGION": "x", "S3_ACCESS_KEY_ID": "k", "S3_SECRET_ACCESS_KEY": "s",
	})})
	if err != nil {
		t.Errorf("got %v; nothing needs to be asked to open it", err)
	}
}

func TestTheErrorForAnInvalidURLShowsAValidOne(t *testing.T) {
	for _, where := range []string{
		"", "kops-state", "s3:/kops-state", "ftp://kops-state", "file://", "file:///nonexistent/x", "s3://", "gs:///x", "s3://a/../b", "s3://a/b//c",
		"s3://key:secret@bucket", "s3://bucket?x=y", "azureblob://account", "do://bucket", "swift://bucket", "vfs://x",
	} {
		_, err := open.Store(t.Context(), where, open.Config{})
		var storeErr *store.Error
		if !errors.As(err, &storeErr) || storeErr.Next == "" || strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want a fault of one line", where, err)
		}
	}
}

func TestAPre136AzureURLIsNotParsedAsAnAccount(t *testing.T) {
	_, err := open.Store(t.Context(), "azureblob://configs/prod", open.Config{Getenv: getenv(map[string]string{"AZURE_STORAGE_ACCOUNT": "acme"})})
	var storeErr *store.Error
	if !errors.As(err, &storeErr) || !strings.HasSuffix(storeErr.Next, " azureblob://acme/configs/prod") {
		t.Errorf("got %v", err)
	}
}

func TestAStoreOpensOnlyBucketsOfItsOwnService(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	env := map[string]string{"S3_ENDPOINT": server.URL, "S3_REGION": "x", "S3_ACCESS_KEY_ID": "k", "S3_SECRET_ACCESS_KEY": "s"}
	s, err := open.Store(t.Context(), "s3://kops-state", open.Config{Getenv: getenv(env)})
	if err != nil {
		t.Fatal(err)
	}
	if other, err := s.(store.BucketOpener).OpenBucket(t.Context(), "s3://backups/main"); err != nil || other.URL() != "s3://backups/main" {
		t.Errorf("got %v, %v; want the other bucket", other, err)
	}
	if _, err := s.(store.BucketOpener).OpenBucket(t.Context(), "file://"+t.TempDir()); !errors.Is(err, store.ErrUnsupported) {
		t.Errorf("a directory: got %v", err)
	}
}
