package observe_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// What cloud-init 22.4 logs with manage_etc_hosts: true, and without.
const (
	rewritingLog = "templater.py[DEBUG]: Rendering content of '/etc/cloud/templates/hosts.debian.tmpl' using renderer jinja\n"
	keepingLog   = "cc_update_etc_hosts.py[DEBUG]: Configuration option 'manage_etc_hosts' is not set, not managing /etc/hosts in module update_etc_hosts\n"
)

// apiWithNode returns an API server with one node. Without a log, it forbids reading one.
func apiWithNode(t *testing.T, instance, system, log string) *kube.Client {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/nodes", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"items":[{"metadata":{"name":"n"},"spec":{"providerID":"aws:///us-east-1a/%s"},"status":{"nodeInfo":{"osImage":%q}}}]}`, instance, system)
	})
	mux.HandleFunc("GET /api/v1/nodes/n/proxy/logs/cloud-init.log", func(w http.ResponseWriter, _ *http.Request) {
		if log == "" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = w.Write([]byte(log))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := "current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: '" + server.URL + "'}}]\n"
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	api, err := kube.Open(kube.Config{Kubeconfig: kubeconfig})
	if err != nil {
		t.Fatal(err)
	}
	return api
}

func TestANodeShowsWhetherCloudInitRewritesItsHostsFile(t *testing.T) {
	const debian = "Debian GNU/Linux 12 (bookworm)"
	worker := lyra(t, "1.35.2").Cloud.Groups[1].Instances[0].ID
	for _, tt := range []struct {
		name, instance, system, log string
		want                        cloudinit.Hosts
		boothook                    bool
	}{
		{"rewritten", worker, debian, rewritingLog, cloudinit.Rewritten, true},
		{"kept", worker, debian, keepingLog, cloudinit.Kept, false},
		{"the log is forbidden", worker, debian, "", cloudinit.Unknown, true},
		{"the read is bounded", worker, debian, strings.Repeat("\n", 5<<20) + keepingLog, cloudinit.Unknown, true},
		{"Flatcar", worker, "Flatcar Container Linux by Kinvolk 4152.2.0 (Oklo)", "", cloudinit.Kept, false},
		{"another cluster's API", "i-other", debian, rewritingLog, cloudinit.Unknown, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := lyra(t, "1.35.2")
			c.InspectNodes(t.Context(), apiWithNode(t, tt.instance, tt.system, tt.log))
			if got := c.Audit().Nodes["nodes"]; got.Hosts != tt.want || got.NeedsBoothook() != tt.boothook || got.Source == "" {
				t.Errorf("%+v; want %q, and a boothook: %v", got, tt.want, tt.boothook)
			}
		})
	}
}

func TestThePlanPreservesTheHostsBlockOfAnUnrecognizedImageByWhatItsNodeShows(t *testing.T) {
	for log, want := range map[string]string{rewritingLog: "nodes", keepingLog: "", "": "nodes"} {
		c := lyra(t, "1.35.2", "role: Node,", "role: Node, image: ami-0123,")
		c.InspectNodes(t.Context(), apiWithNode(t, "i-nodes", "Ubuntu 24.04.2 LTS", log))
		p, _, err := c.Problem(plan.Options{})
		if got := strings.Join(p.PreserveHosts, " "); err != nil || got != want || len(p.HostsUnknown) > 0 {
			t.Errorf("log %q: preserved in %q, unknown in %q, %v; want %q", log, got, p.HostsUnknown, err, want)
		}
	}
}
