package cli_test

import (
	"crypto/x509"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/status"
)

// Each optional part of a node fails in isolation: the worker keeps its hosts block and its balancer, and reports the
// error.
func TestAWorkerKeepsItsWayToTheAPIWhatever(t *testing.T) {
	m := newMachines(t, "cp-1", "worker-1")
	at := fmt.Sprintf("127.%d.%d.", 70+mathrand.IntN(50), mathrand.IntN(250))
	apiCA, err := enrol.NewCA(home, time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	m.write("api.crt", string(apiCA.PEM()), 0o644)
	serveAPI(t, apiCA, at+"1:6443")
	m.sh(fmt.Sprintf(`set -e
muster init --name %[1]s --control-plane cp-1=%[2]s1 --out old --api-ca $ROOT/api.crt --hosts ../../hosts
mkdir cp-1/etc worker-1/etc; cp -r old/nodes/cp-1 cp-1/etc/muster; ssh cp-1 systemctl restart muster-peer
muster token create --dir cp-1/etc/muster --node worker-1 --out worker-1/etc/muster --balance %[2]s9:6443
printf 'status: {listen: "%[2]s9:7948", socket: s}\n' >> worker-1/etc/muster/node.yaml
ssh worker-1 systemctl restart muster-agent`, home, at))
	awaitWell(t, "muster-agent", m.config("worker-1"))
	roots := x509.NewCertPool()
	roots.AddCert(apiCA.Certificate)
	hosts, status := filepath.Join(m.root, "worker-1/hosts"), config.Status{Socket: filepath.Join(m.root, "worker-1/etc/muster/s")}
	for _, tt := range []struct {
		name, before, after, problem string
	}{
		{"the authority's certificate is damaged, and asked for again", `printf '\0\0' > state/ca.crt`, "grep -q CERTIFICATE state/ca.crt", ""},
		{"the identity is damaged, and no token is left", "cp state/node.key kept; : > state/node.key; mv token used", "mv kept state/node.key", "not enrolled yet: "},
		{"the journal of the hosts block cannot be written", "mkdir -p state/hosts.journal/x", "rm -r state/hosts.journal", "hosts block: "},
		{"another program has the status port", "", "", "status.listen: "},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m.sh("cd worker-1/etc/muster && " + tt.before + "\ntrue")
			m.end("worker-1")
			m.write("worker-1/hosts", "127.0.0.1 localhost\n", 0o644)
			if strings.HasPrefix(tt.problem, "status.listen") {
				ln, err := net.Listen("tcp", at+"9:7948")
				if err != nil {
					t.Fatal(err)
				}
				defer ln.Close()
			}
			m.sh("rm worker-1/pid; ssh worker-1 systemctl restart muster-agent")
			awaitServing(t, status, hosts, tt.problem)
			line := watchWorker(t, roots, at+"9:6443", hosts, "api.internal."+home)
			if asked, failures := line.stop(); len(failures) > 0 {
				t.Errorf("%d of %d requests failed, such as %q", len(failures), asked, failures[:min(3, len(failures))])
			}
			awaitServing(t, status, hosts, tt.problem) // the problem is still reported
			m.sh("cd worker-1/etc/muster && " + tt.after + "\ntrue")
		})
	}
}

// awaitServing waits until an agent serves an endpoint, has written the hosts block, and reports a problem; none if that is empty.
func awaitServing(t *testing.T, at config.Status, hosts, problem string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		report, askErr := status.FetchReport(t.Context(), at)
		content, readErr := os.ReadFile(hosts)
		problems := strings.Join(report.Problems, "\n")
		serving := len(report.Services) > 0 && len(report.Services[0].Serving) > 0 && strings.Contains(string(content), "api.internal."+home)
		if serving && strings.Contains(problems, problem) && (problem != "" || problems == "") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("want a serving agent with problem %q; its report is %+v (%v), its hosts file %q (%v)", problem, report, askErr, content, readErr)
		}
	}
}
