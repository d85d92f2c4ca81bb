package dialfault_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/node/dialfault"
)

func TestOf(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	for _, tt := range []struct {
		name string
		err  error
		want dialfault.Meaning
	}{
		{"refused", dial(os.NewSyscallError("connect", syscall.ECONNREFUSED)), dialfault.Answer},
		{"reset", dial(os.NewSyscallError("read", syscall.ECONNRESET)), dialfault.Answer},
		{"the end of a stream", io.EOF, dialfault.Answer},
		{"nonsense", errors.New("tls: first record does not look like a TLS handshake"), dialfault.Answer},
		{"no answer in time", dial(os.ErrDeadlineExceeded), dialfault.Silence},
		{"no answer in a context's time", context.DeadlineExceeded, dialfault.Silence},
		{"no route", dial(os.NewSyscallError("connect", syscall.ENETUNREACH)), dialfault.Silence},
		{"a neighbour that is gone", dial(os.NewSyscallError("connect", syscall.EHOSTUNREACH)), dialfault.Silence},
		{"no descriptor", dial(os.NewSyscallError("socket", syscall.EMFILE)), dialfault.LocalFailure},
		{"no memory for a socket", syscall.ENOBUFS, dialfault.LocalFailure},
		{"no address of one's own to speak from", dial(os.NewSyscallError("connect", syscall.EADDRNOTAVAIL)), dialfault.Silence},
	} {
		if got := dialfault.Classify(tt.err); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}
