package systemdtest

import (
	"os/exec"
	"strconv"
	"testing"
)

// Connect joins two running machines by a cable. Each gets the interface eth0, with an address such as 10.0.0.1/24.
func Connect(t *testing.T, a *Machine, addrA string, b *Machine, addrB string) {
	t.Helper()
	cable := exec.Command("ip", "link", "add", "eth0", "netns", strconv.Itoa(a.pid), "type", "veth", "peer", "eth0", "netns", strconv.Itoa(b.pid))
	if out, err := cable.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cable, err, out)
	}
	for m, addr := range map[*Machine]string{a: addrA, b: addrB} {
		m.Must(t, "ip", "address", "add", addr, "dev", "eth0")
		m.Must(t, "ip", "link", "set", "eth0", "up")
	}
}
