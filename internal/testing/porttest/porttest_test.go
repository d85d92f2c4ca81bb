package porttest

import (
	"net"
	"testing"
)

// Of five hundred ports that are drawn without claims, some twenty come twice.
func TestNoPortIsGivenTwice(t *testing.T) {
	seen := make(map[uint16]bool)
	for range 500 {
		addr := Loopback(t)
		if seen[addr.Port()] {
			t.Fatalf("got %v twice", addr)
		}
		seen[addr.Port()] = true
		ln, err := net.Listen("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		ln.Close()
	}
}
