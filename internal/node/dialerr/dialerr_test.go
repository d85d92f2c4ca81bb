package dialerr_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/node/dialerr"
)

func TestOf(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	for _, tt := range []struct {
		name string
		err  error
		want dialerr.Meaning
	}{
		{"refused", dial(os.NewSyscallError("connect", syscall.ECONNREFUSED)), dialerr.Answer},
		{"reset", dial(os.NewSyscallError("read", syscall.ECONNRESET)), dialerr.Answer},
		{"the end of a stream", io.EOF, dialerr.Answer},
		{"nonsense", errors.New("tls: first record does not look like a TLS handshake"), dialerr.Answer},
		{"no answer in time", dial(os.ErrDeadlineExceeded), dialerr.Silence},
		{"no answer in a context's time", context.DeadlineExceeded, dialerr.Silence},
		{"no route", dial(os.NewSyscallError("connect", syscall.ENETUNREACH)), dialerr.Silence},
		{"a neighbour that is gone", dial(os.NewSyscallError("connect", syscall.EHOSTUNREACH)), dialerr.Silence},
		{"no descriptor", dial(os.NewSyscallError("socket", syscall.EMFILE)), dialerr.LocalFailure},
		{"no memory for a socket", syscall.ENOBUFS, dialerr.LocalFailure},
		{"no address of one's own to speak from", dial(os.NewSyscallError("connect", syscall.EADDRNOTAVAIL)), dialerr.Silence},
	} {
		if got := dialerr.Classify(tt.err); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}
