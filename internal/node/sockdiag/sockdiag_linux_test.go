package sockdiag_test

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/sockdiag"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// server listens on loopback.
type server struct {
	net.Listener
	addr netip.AddrPort
}

func listen(t *testing.T) server {
	listener := must(net.Listen("tcp4", "127.0.0.1:0"))(t)
	t.Cleanup(func() { listener.Close() })
	return server{listener, netip.MustParseAddrPort(listener.Addr().String())}
}

// connectFromChild returns the server's end of a connection whose other end belongs to another process.
func (s server) connectFromChild(t *testing.T, family int) net.Conn {
	var to syscall.Sockaddr = &syscall.SockaddrInet4{Addr: s.addr.Addr().As4(), Port: int(s.addr.Port())}
	if family == syscall.AF_INET6 {
		to = &syscall.SockaddrInet6{Addr: s.addr.Addr().As16(), Port: int(s.addr.Port())}
	}
	fd := must(syscall.Socket(family, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0))(t)
	socket := os.NewFile(uintptr(fd), "client")
	defer socket.Close()
	child := exec.CommandContext(t.Context(), "sleep", "600")
	child.ExtraFiles = []*os.File{socket}
	if err := errors.Join(syscall.Connect(fd, to), child.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { child.Wait() })
	conn := must(s.Accept())(t)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestListHasOnlyConnectionsOfOtherProcessesToTheAddress(t *testing.T) {
	s := listen(t)
	want := map[string]bool{
		s.connectFromChild(t, syscall.AF_INET).RemoteAddr().String():  true,
		s.connectFromChild(t, syscall.AF_INET6).RemoteAddr().String(): true, // as Java connects
	}
	listen(t).connectFromChild(t, syscall.AF_INET)
	defer must(net.Dial("tcp", s.addr.String()))(t).Close()
	const idle = 50 * time.Millisecond
	time.Sleep(2 * idle) // the kernel counts in ticks

	conns := must(sockdiag.List(s.addr))(t)
	for _, c := range conns {
		if !want[c.Local.String()] || c.Remote != s.addr || c.Connecting || c.Idle < idle || c.Idle > time.Minute {
			t.Errorf("listed %+v", c)
		}
	}
	if len(conns) != len(want) {
		t.Errorf("listed %d connections, want %d", len(conns), len(want))
	}
	elsewhere := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), s.addr.Port())
	if conns := must(sockdiag.List(elsewhere))(t); len(conns) > 0 {
		t.Errorf("listed %+v for another address with the same port", conns)
	}
}

func TestAbortResetsAConnection(t *testing.T) {
	switch err := sockdiag.Check(); {
	case errors.Is(err, sockdiag.ErrNoCapability) || errors.Is(err, sockdiag.ErrNoKernelSupport):
		fixture.Missing(t, "%v", err)
	case err != nil:
		t.Fatal(err)
	}
	for _, family := range []int{syscall.AF_INET, syscall.AF_INET6} {
		s := listen(t)
		accepted := s.connectFromChild(t, family)
		conn := must(sockdiag.List(s.addr))(t)[0]
		if err := errors.Join(sockdiag.Abort(conn), accepted.SetDeadline(time.Now().Add(time.Minute))); err != nil {
			t.Fatal(err)
		}
		if _, err := accepted.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("family %d: the server read %v, want a reset", family, err)
		}
		if err := sockdiag.Abort(conn); err != nil {
			t.Errorf("family %d: abort a connection that has ended: %v", family, err)
		}
	}
}
