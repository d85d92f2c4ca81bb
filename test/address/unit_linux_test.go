//go:build binaries

package address

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/testing/addresstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/systemdtest"
)

// What a migration writes into a control-plane group fetches the program and takes the address, inside its sandbox.
func TestOnSystemdANewNodeTakesItsAddress(t *testing.T) {
	const own, floatingIP = "10.213.0.10", "10.213.0.254"
	binary, err := os.ReadFile(filepath.Join(fixture.Env(t, "MUSTER_BIN"), "muster-agent"))
	if err != nil {
		t.Fatal(err)
	}
	m := systemdtest.New(t)
	m.Start(t)
	m.Must(t, "sh", "-ec", "ip link add eth0 up type veth; ip address add "+own+"/24 dev eth0; mkdir -p /opt/kops/bin")
	defer serveTLS(m.Listen(t, ":443"), "api").Close()

	mux := http.NewServeMux()
	mux.Handle("/", new(addresstest.VPC).Instance("eni-1", own))
	mux.HandleFunc("/muster-agent", func(w http.ResponseWriter, _ *http.Request) { w.Write(binary) })
	server := &httptest.Server{Listener: m.Listen(t, "127.0.0.1:0"), Config: &http.Server{Handler: mux}}
	server.Start()
	defer server.Close()

	group, err := kopshook.InstallFloatingIPOwner([]byte("kind: InstanceGroup\nspec:\n  role: Master\n"), kopshook.Config{
		URL: server.URL + "/muster-agent", SHA256: fmt.Sprintf("%x", sha256.Sum256(binary)), Servers: []netip.Addr{netip.MustParseAddr(floatingIP)},
	})
	if err != nil {
		t.Fatal(err)
	}
	unit := m.WriteHook(t, group)
	m.Write(t, "/etc/systemd/system/"+unit+".d/aws.conf", "[Service]\nEnvironment="+strings.Join(addresstest.Environ(server.URL), " ")+"\n")
	m.Must(t, "systemctl", "daemon-reload")
	m.Must(t, "systemctl", "start", unit)
	for began := time.Now(); !strings.Contains(m.Must(t, "ip", "address", "show", "eth0"), floatingIP); time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("%s is not on the interface\n%s", floatingIP, m.Must(t, "journalctl", "--no-pager", "-u", unit))
		}
	}
	pid := strings.TrimSpace(m.Must(t, "systemctl", "show", "--value", "-p", "MainPID", unit))
	for dir, want := range map[string]bool{"/opt/muster": true, "/opt/kops/bin": false, "/etc": false, "/run/systemd/system": false} {
		if _, err := m.Run("nsenter", "-t", pid, "-m", "touch", dir+"/written"); (err == nil) != want {
			t.Errorf("the holder can write in %s: %v; want %v", dir, err == nil, want)
		}
	}
}
