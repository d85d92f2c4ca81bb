package kubelet

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAKubeletBeatsAsARealOneDoes(t *testing.T) {
	known := make(map[string]bool)
	var asked []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.Method+" "+r.URL.Path)
		var object struct{ Kind string }
		if err := json.NewDecoder(r.Body).Decode(&object); err != nil {
			t.Error(err)
		}
		switch want := map[string]string{"PATCH": "application/strategic-merge-patch+json", "POST": "application/json"}[r.Method]; {
		case r.Header.Get("Content-Type") != want:
			t.Errorf("%s is sent as %q; want %q", r.Method, r.Header.Get("Content-Type"), want)
		case r.Method == http.MethodPost:
			known[object.Kind] = true
		case !known[object.Kind]:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	at := server.Listener.Addr().String()
	client := &http.Client{Transport: rewritten(func(r *http.Request) { r.URL.Scheme, r.URL.Host = "http", at })}
	c := Config{Node: "w", ServerName: "api.internal.a.k8s.local", Lease: true}
	for range 2 {
		if err := c.heartbeat(t.Context(), client); err != nil {
			t.Fatal(err)
		}
	}
	const node, lease = "/api/v1/nodes", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
	want := []string{
		"PATCH " + node + "/w/status", "POST " + node, "PATCH " + lease + "/w", "POST " + lease,
		"PATCH " + node + "/w/status", "PATCH " + lease + "/w",
	}
	if diff := cmp.Diff(want, asked); diff != "" {
		t.Errorf("asked (-want +got):\n%s", diff)
	}
}

// rewritten sends requests elsewhere.
type rewritten func(*http.Request)

func (f rewritten) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	f(r)
	return http.DefaultTransport.RoundTrip(r)
}
