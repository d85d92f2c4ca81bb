package socket

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// conn is a TCP connection without the system calls that the balancer does not need:
// a net.TCPConn looks up both its addresses and sets options.
// A dial takes 0.6 times as long as net's and leaves 0.4 times the garbage
// (BenchmarkDial).
type conn struct {
	*os.File // waits in the runtime's poller, as net's connections do
	raw      syscall.RawConn
	peer     netip.AddrPort
}

// NewConn takes over a descriptor that does not block.
func NewConn(fd int, peer netip.AddrPort) net.Conn { return newConn(fd, peer) }

func newConn(fd int, peer netip.AddrPort) *conn {
	f := os.NewFile(uintptr(fd), "tcp")
	raw, _ := f.SyscallConn() // fails for no file at all
	return &conn{f, raw, peer}
}

// Dial connects to addr until then, or until ctx ends.
func Dial(ctx context.Context, until time.Time, addr netip.AddrPort) (net.Conn, error) {
	fd, err := Connect(addr, false)
	if err != nil {
		return nil, err
	}
	return Connected(ctx, until, fd, addr)
}

// Connect starts a non-blocking connect to addr and returns the descriptor. With speaksFirst, the last packet of the
// TCP handshake is delayed until the caller sends data: one packet less, and the server wakes up once.
func Connect(addr netip.AddrPort, speaksFirst bool) (fd int, err error) {
	to, family := sockaddr(addr)
	fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err == nil && isReserved(fd) {
		_ = unix.Close(fd)
		err = unix.EMFILE
	}
	if err != nil {
		return -1, os.NewSyscallError("socket", err)
	}
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1) // else small requests may be slower
	if speaksFirst {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0)
	}
	_ = unix.Connect(fd, to) // the result is read later
	return fd, nil
}

// Connected waits until then, or until ctx ends, for a descriptor from Connect.
func Connected(ctx context.Context, until time.Time, fd int, addr netip.AddrPort) (net.Conn, error) {
	// Registered with the poller only now: an unconnected socket would be reported as
	// hung up.
	s := newConn(fd, addr)
	to, _ := sockaddr(addr)
	var err error
	_ = s.SetWriteDeadline(until)
	stop := context.AfterFunc(ctx, func() { _ = s.SetWriteDeadline(time.Unix(1, 0)) })
	// A repeated connect returns the outcome of the first.
	waited := s.raw.Write(func(fd uintptr) bool {
		err = unix.Connect(int(fd), to)
		return !errors.Is(err, unix.EINPROGRESS) && !errors.Is(err, unix.EALREADY) && !errors.Is(err, unix.EINTR)
	})
	switch {
	case waited != nil:
		err = waited
	case errors.Is(err, unix.EISCONN):
		err = nil
	}
	if !stop() && err == nil {
		err = ctx.Err() // the deadline may still hit a connection in use
	}
	if err != nil {
		s.Close()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: s.RemoteAddr(), Err: err}
	}
	return s, s.SetWriteDeadline(time.Time{})
}

func sockaddr(addr netip.AddrPort) (_ unix.Sockaddr, family int) {
	ip := addr.Addr().Unmap()
	if ip.Is4() {
		return &unix.SockaddrInet4{Port: int(addr.Port()), Addr: ip.As4()}, unix.AF_INET
	}
	to := &unix.SockaddrInet6{Port: int(addr.Port()), Addr: ip.As16()}
	if zone := ip.Zone(); zone != "" {
		if dev, err := net.InterfaceByName(zone); err == nil {
			to.ZoneId = uint32(dev.Index)
		}
	}
	return to, unix.AF_INET6
}

// LocalAddr implements net.Conn. It returns an empty address, which saves a system call.
func (s *conn) LocalAddr() net.Addr { return &net.TCPAddr{} }

// RemoteAddr implements net.Conn.
func (s *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(s.peer) }

// CloseWrite ends the stream to the peer and leaves that from it open.
func (s *conn) CloseWrite() error {
	var failed error
	err := s.raw.Control(func(fd uintptr) { failed = unix.Shutdown(int(fd), unix.SHUT_WR) })
	if err != nil {
		return err
	}
	return failed
}

// SetLinger with 0 seconds has the peer see a reset when the socket is closed.
func (s *conn) SetLinger(seconds int) error {
	var failed error
	err := s.raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1, Linger: int32(seconds)})
	})
	if err != nil {
		return err
	}
	return failed
}

// SyscallConn implements syscall.Conn.
func (s *conn) SyscallConn() (syscall.RawConn, error) { return s.raw, nil }
