package dialerr_test

import (
	"net"
	"testing"

	"github.com/muster-dev/muster/internal/node/dialerr"
	"github.com/muster-dev/muster/internal/testing/fdtest"
)

// The error that the system itself returns when it has no descriptor.
func TestADialWithoutADescriptorShowsNothing(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	var conn net.Conn
	fdtest.Without(t, func() { conn, err = net.Dial("tcp", ln.Addr().String()) })
	if err == nil {
		conn.Close()
		t.Fatal("dialled without a descriptor")
	}
	if got := dialerr.Classify(err); got != dialerr.LocalFailure {
		t.Errorf("%v: got %d, want %d", err, got, dialerr.LocalFailure)
	}
}
