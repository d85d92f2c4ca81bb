package migratecmd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// serveServices lists the Services of kube-system. The labels are those of v1.36.2:tests/integration/update_cluster/minimal_gossip.
func serveServices(w http.ResponseWriter, r *http.Request) {
	selector, err := labels.Parse(r.URL.Query().Get("labelSelector"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var items []string
	for name, set := range map[string]labels.Set{
		"api-internal":             {"addon.kops.k8s.io/name": "kops-controller.addons.k8s.io", "discovery.kops.k8s.io/internal-name": "api"},
		"kops-controller-internal": {"addon.kops.k8s.io/name": "kops-controller.addons.k8s.io", "discovery.kops.k8s.io/internal-name": "kops-controller"},
		"kube-dns":                 {"addon.kops.k8s.io/name": "coredns.addons.k8s.io"},
		"made-by-a-user":           {"discovery.kops.k8s.io/internal-name": "registry"},
	} {
		if selector.Matches(set) {
			items = append(items, fmt.Sprintf(`{"metadata": {"name": %q}}`, name))
		}
	}
	fmt.Fprintf(w, `{"items": [%s]}`, strings.Join(items, ","))
}

func TestCompletedMigrationNamesLeftoversOfGossip(t *testing.T) {
	configMapStatus := http.StatusNotFound
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/namespaces/kube-system/services", serveServices)
	mux.HandleFunc("GET /api/v1/namespaces/kube-system/configmaps/coredns", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(configMapStatus) })
	api := httptest.NewServer(mux)
	defer api.Close()
	o := reconcileOptions{flags: new(flagMemory)}
	o.flags.Kubeconfig, o.flags.Context = filepath.Join(t.TempDir(), "kubeconfig"), "atlas"
	kubeconfig := "clusters: [{name: atlas, cluster: {server: '" + api.URL + "'}}]\ncontexts: [{name: atlas, context: {cluster: atlas}}]\n"
	if err := os.WriteFile(o.flags.Kubeconfig, []byte(kubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	output := func(to cluster.DNSMode) string {
		var out strings.Builder
		o.printGossipLeftovers(&out, o.findGossipLeftovers(t.Context(), reconcile.Result{Ended: runstate.EndedDone}, plan.Problem{To: to, Via: plan.Kops}))
		return out.String()
	}

	got := output(cluster.None)
	if !strings.Contains(got, "--context atlas -n kube-system delete service api-internal\n") || strings.Count(got, "delete service") != 2 || strings.Contains(got, "could not check") {
		t.Errorf("after a migration to None:\n%s", got)
	}
	if got := output(cluster.Hybrid); got != "" {
		t.Errorf("a hybrid cluster still uses them:\n%s", got)
	}
	configMapStatus = http.StatusForbidden
	if got := output(cluster.None); !strings.Contains(got, "could not check") || !strings.Contains(got, "api-internal") {
		t.Errorf("without permission to read the ConfigMap:\n%s", got)
	}
}
