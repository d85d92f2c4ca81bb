package verdict

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
)

func TestLeftoversOfGossipAreReadOnlyInDNSModeNone(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v1/namespaces/kube-system/services" {
			fmt.Fprint(w, `{"items": [{"metadata": {"name": "api-internal"}}]}`)
			return
		}
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	kubeconfig := "clusters: [{name: atlas, cluster: {server: '" + server.URL + "'}}]\ncontexts: [{name: atlas, context: {cluster: atlas}}]\n"
	if err := os.WriteFile(file, []byte(kubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	api, err := kube.Open(kube.Config{Kubeconfig: file, Context: "atlas"})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	for _, tt := range []struct {
		spec cluster.Cluster
		want int
	}{{cluster.Cluster{Name: "atlas.k8s.local"}, 0}, {cluster.Cluster{Name: "atlas.k8s.local", DNSType: cluster.DNSNone}, 1}} {
		if found := readWorkloads(t.Context(), api, &tt.spec); len(found.Gaps) > 0 || len(found.Leftovers) != tt.want {
			t.Errorf("DNS type %q: %+v; want %d leftovers", tt.spec.DNSType, found, tt.want)
		}
	}
}
