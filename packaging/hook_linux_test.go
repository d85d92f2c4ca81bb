//go:build binaries

package packaging_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// byNodeup is the block that the agent waits for on kOps's nodes.
const byNodeup = hosts.GuardBegin + "\n10.0.0.2\tapi.internal.home.example kops-controller.internal.home.example\n" + hosts.GuardEnd + "\n"

// The unit that muster install derives from the agent's fetches the binary, and cannot write kOps's binaries.
func TestOnSystemdTheHookWritesNothingButItsOwn(t *testing.T) {
	m, self := boot(t)
	binary, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	serve := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(binary) })
	server := &httptest.Server{Listener: m.Listen(t, "127.0.0.1:0"), Config: &http.Server{Handler: serve}}
	server.Start()
	defer server.Close()
	group, err := kopshook.Install([]byte("kind: InstanceGroup\nspec:\n  role: Node\n"), kopshook.Config{
		Cluster: "home.example", Servers: []netip.Addr{netip.MustParseAddr("10.0.0.1")},
		URL: server.URL + "/muster-agent", SHA256: fmt.Sprintf("%x", sha256.Sum256(binary)),
	})
	if err != nil {
		t.Fatal(err)
	}
	unit := m.WriteHook(t, group)
	m.Write(t, "/srv/kubernetes/ca.crt", string(testca.New(t).PEM()))
	m.Must(t, "mkdir", "-p", "/opt/cni/bin", "/opt/kops/bin")

	t.Run("with Landlock", func(t *testing.T) { sandbox{hosts: byNodeup}.try(t, m, unit) })
	t.Run("without", func(t *testing.T) {
		sandbox{hosts: byNodeup, dropIn: withoutLandlock, want: "/opt/muster"}.try(t, m, unit)
	})
	m.Must(t, "sh", "-ec", "rm -r /opt/muster; mkdir -p /var/lib/toolbox/kops")
	t.Run("with the directory of Container-Optimized OS", func(t *testing.T) {
		sandbox{hosts: byNodeup}.try(t, m, unit)
		m.Must(t, "test", "-x", "/var/lib/toolbox/muster/muster-agent")
	})
}
