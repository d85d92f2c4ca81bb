package kube_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube"
)

// open returns a client of a server of one's own.
func open(t *testing.T, h http.HandlerFunc) *kube.Client {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf("apiVersion: v1\nkind: Config\ncurrent-context: c\nclusters: [{name: c, cluster: {server: %q}}]\ncontexts: [{name: c, context: {cluster: c}}]\n", s.URL+"/prefix")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := kube.Open(kube.Config{Kubeconfig: file})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestGetDecodesWhatIsBelowTheServersURL(t *testing.T) {
	c := open(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"asked": %q}`, r.URL.String())
	})
	var got struct{ Asked string }
	if err := c.Get(t.Context(), "api/v1/pods", url.Values{"limit": {"2"}}, 1<<10, &got); err != nil || got.Asked != "/prefix/api/v1/pods?limit=2" {
		t.Errorf("Get = %v, asked %q; want /prefix/api/v1/pods?limit=2", err, got.Asked)
	}
	if err := c.Get(t.Context(), "api", nil, 4, &got); err == nil || !strings.Contains(err.Error(), "larger than 4 bytes") {
		t.Errorf("an answer over the limit: %v", err)
	}
}

func TestARefusalIsOneLine(t *testing.T) {
	const status = `{"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "Forbidden", "code": 403, "message": "pods is forbidden:\n no"}`
	for _, tt := range []struct{ contentType, body, want string }{
		{"application/json", status, "pods is forbidden: no"},
		{"text/html", "<html>\n<h1>Blocked</h1>\n</html>", "Forbidden"},
	} {
		c := open(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", tt.contentType)
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, tt.body)
		})
		err := c.Get(t.Context(), "api/v1/pods", nil, 1<<10, &struct{}{})
		if !kube.IsDenied(err) || err.Error() != "the API server returned HTTP 403: "+tt.want {
			t.Errorf("Get = %v; want a refusal on one line", err)
		}
	}
}

func TestAFailureIsNeitherReadToItsEndNorRepeated(t *testing.T) {
	var requests atomic.Int32
	c := open(t, func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Retry-After", "0")
		w.WriteHeader(http.StatusTooManyRequests)
		for err := error(nil); err == nil; {
			_, err = w.Write(make([]byte, 1<<20))
		}
	})
	if _, err := c.Read(t.Context(), "version", nil, 1); !apierrors.IsTooManyRequests(err) || requests.Load() != 1 {
		t.Errorf("Read = %v after %d requests; want the status of the first", err, requests.Load())
	}
}

// The race detector watches.
func TestClientsAreOpenedConcurrently(t *testing.T) {
	file := filepath.Join(t.TempDir(), "none")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if _, err := kube.Open(kube.Config{Kubeconfig: file}); err == nil {
				t.Error("a missing kubeconfig was opened")
			}
		})
	}
	all.Wait()
}

func TestMissingKubeconfigErrorNamesTheFlags(t *testing.T) {
	var config *kube.ConfigError
	if _, err := kube.Open(kube.Config{Kubeconfig: filepath.Join(t.TempDir(), "none")}); !errors.As(err, &config) || !strings.Contains(err.Error(), "--kubeconfig") {
		t.Errorf("Open = %v; want a *ConfigError that names --kubeconfig", err)
	}
	if _, err := kube.Open(kube.Config{Kubeconfig: os.DevNull}); !errors.As(err, &config) || !strings.Contains(err.Error(), os.DevNull+" has no current context") {
		t.Errorf("Open = %v; want a *ConfigError that names the empty file", err)
	}
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	const want = "kubeconfig: none found (tried $KUBECONFIG and ~/.kube/config); select the cluster with --kubeconfig or $KUBECONFIG, and --context"
	if _, err := kube.Open(kube.Config{}); !errors.As(err, &config) || err.Error() != want {
		t.Errorf("Open = %v; want %s", err, want)
	}
}

func TestAnOIDCAuthProviderSendsItsToken(t *testing.T) {
	token := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp":4102444800}`)) + ".c2ln"
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Authorization")) }))
	defer s.Close()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`current-context: c
clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}]
contexts: [{name: c, context: {cluster: c, user: sso}}]
users: [{name: sso, user: {auth-provider: {name: oidc, config: {client-id: kubernetes, id-token: %s, idp-issuer-url: %[1]q}}}}]
`, s.URL, token)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := kube.Open(kube.Config{Kubeconfig: file})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got, err := c.Read(t.Context(), "version", nil, 1000); err != nil || string(got) != "Bearer "+token {
		t.Errorf("the server got %q, %v", got, err)
	}
}
