//go:build binaries

// Package protokube runs the built muster-peer as kOps's unit starts it, on machines that have only what a node has, among the fakes
// of package realpeer. Each test has a network of its own, from which no link leads out.
package protokube

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

const (
	// inside is the variable that tells the test's program that it runs in the network of one test.
	inside   = "MUSTER_TEST_NETWORK"
	gateway  = "10.0.1.1"
	patience = time.Minute
	// ownNetworks are where the test itself answers.
	ownNetworks = "10.0.16.0/24 172.20.0.0/16 192.168.0.0/16 169.254.0.0/16"
)

// A network has machines in 10.0.1.0/24. All other addresses of a cluster, and those of metadata services, are the test's own.
type network struct {
	*testing.T
	machines int
}

// inNetwork runs a test in a process with namespaces of its own.
func inNetwork(t *testing.T, test func(*network)) {
	t.Helper()
	if os.Getenv(inside) != "" {
		test(newNetwork(t))
		return
	}
	fixture.Env(t, "MUSTER_BIN")
	fixture.NeedNamespaces(t)
	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.v", "-test.timeout=5m", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	cmd.Env = append(os.Environ(), inside+"=yes")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	switch out, err := cmd.CombinedOutput(); {
	case err == nil && strings.Contains(string(out), "--- SKIP"):
		fixture.Missing(t, "%s", out)
	case err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()):
		t.Fatalf("%v\n%s", err, out)
	}
}

func newNetwork(t *testing.T) *network {
	n := &network{T: t}
	if addrs, err := net.InterfaceAddrs(); err != nil || len(addrs) > 0 {
		t.Fatalf("this is no new network: it has %v, %v", addrs, err)
	}
	n.sh(`ip link set lo up; ip link add lan type bridge; ip link set lan address 02:00:00:00:00:01 up; ip address add %s/24 dev lan
		for own in %s; do ip route add local $own dev lo; done`, gateway, ownNetworks)
	return n
}

func (n *network) check(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *network) sh(format string, args ...any) {
	n.Helper()
	cmd := exec.CommandContext(n.Context(), "sh", "-ec", fmt.Sprintf(format, args...))
	cmd.Stderr = n.Output()
	n.check(cmd.Run())
}

func (n *network) await(what string, condition func() bool) {
	n.Helper()
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			n.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// gossip runs muster gossip as an operator, and returns all that it says.
func (n *network) gossip(args string) string {
	muster := filepath.Join(os.Getenv("MUSTER_BIN"), "muster")
	out, err := exec.CommandContext(n.Context(), muster, strings.Fields("gossip "+args+" --cluster "+clusterName)...).CombinedOutput()
	n.Logf("$ muster gossip %s\n%s%v", args, out, err)
	return string(out)
}

func meshAt(addr string) netip.AddrPort   { return netip.MustParseAddrPort(addr + ":3999") }
func memberAt(addr string) netip.AddrPort { return netip.MustParseAddrPort(addr + ":4000") }
