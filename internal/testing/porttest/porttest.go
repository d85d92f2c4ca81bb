// Package porttest gives a test ports that nobody else gets: for a program that is to listen later, or again, and for an
// address where nobody listens.
//
// A port that was found by listening on port 0 and closing will not do. The kernel hands it out again, to the next such
// call as well as to any connection.
package porttest

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
)

// The ports and their claims lie below those that a system chooses by itself, which begin at 32768 on Linux
// (ip_local_port_range) and at 49152 elsewhere (RFC 6335).
const (
	first = 20000
	count = 5000
)

// Reserve returns a port that is the test's until it ends, for TCP and UDP on every address.
func Reserve(t testing.TB) uint16 {
	t.Helper()
	var err error
	start := rand.N(count)
	for i := range count {
		port := uint16(first + (start+i)%count)
		// Tests of other processes see the claim, too, and it ends with this one.
		var claim net.Listener
		if claim, err = net.Listen("tcp", loopback(port+count).String()); err != nil {
			continue
		}
		t.Cleanup(func() { claim.Close() })
		if !taken(port) {
			return port
		}
	}
	t.Fatalf("no port from %d to %d is free: %v", first, first+count-1, err)
	return 0
}

// Loopback returns 127.0.0.1 with a port from [Reserve].
func Loopback(t testing.TB) netip.AddrPort {
	t.Helper()
	return loopback(Reserve(t))
}

func loopback(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
}

// taken reports whether a program that knows nothing of claims has the port.
func taken(port uint16) bool {
	ln, err := net.Listen("tcp", loopback(port).String())
	if err == nil {
		ln.Close()
	}
	return err != nil
}
