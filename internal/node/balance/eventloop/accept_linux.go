package eventloop

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance/socket"
)

// listenSocket is a listening socket that loops share. The last to release it closes it.
type listenSocket struct {
	fd   int
	addr net.Addr

	mu   sync.Mutex
	refs int
}

// newListenSocket duplicates a listener's socket. The caller holds the first reference.
func newListenSocket(ln Listener) (*listenSocket, error) {
	raw, err := ln.SyscallConn()
	if err != nil {
		return nil, err
	}
	s := &listenSocket{addr: ln.Addr(), refs: 1}
	var failed error
	err = raw.Control(func(fd uintptr) {
		if s.fd, failed = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0); failed == nil {
			// Accepted connections inherit TCP_NODELAY; TCP_DEFER_ACCEPT holds them back
			// until the client has sent something; without TCP_QUICKACK the answer acknowledges that.
			_ = unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
			_ = unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, 1)
			_ = unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0)
		}
	})
	if err = errors.Join(err, os.NewSyscallError("fcntl", failed)); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *listenSocket) retain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refs++
}

func (s *listenSocket) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refs--; s.refs == 0 {
		_ = unix.Close(s.fd)
	}
}

// listen adds the listening socket to the loop's epoll set. One of the loops that share
// it wakes up for each client.
func (l *Loop) listen() error {
	return l.addToEpoll(l.listener.fd, unix.EPOLLIN|unix.EPOLLEXCLUSIVE)
}

// stopListening removes the listening socket for good; only the first call counts.
func (l *Loop) stopListening() {
	if !l.listening {
		return
	}
	l.listening, l.acceptAt = false, time.Time{}
	l.removeFromEpoll(l.listener.fd)
	l.listener.release()
}

// eventsPerAccept is the number of events in a turn for which one more client is accepted, so that a busy loop does not
// starve new clients. Otherwise a turn accepts one, and epoll reports if there are more: an accept(2) that finds none
// still creates and destroys a socket.
const eventsPerAccept = 16

// accept accepts pending clients: one, plus more in proportion to the number of events that epoll just returned.
func (l *Loop) accept(events int, now time.Time) {
	for range 1 + events/eventsPerAccept {
		// unix.Accept4 makes another system call, for the protocol.
		fd, from, err := syscall.Accept4(l.listener.fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch {
		case err == nil && socket.IsScarce(fd):
			resetOnClose(fd)
			_ = unix.Close(fd)
			l.handler.CountAccepted()
			l.handler.CountFailed()
			l.backOff(now, unix.EMFILE) // the others wait in the backlog
			return
		case err == nil:
			l.backoff = 0
			l.admit(fd, from, now)
		case errors.Is(err, unix.EAGAIN):
			return
		case errors.Is(err, unix.EINTR), errors.Is(err, unix.ECONNABORTED), errors.Is(err, unix.EPROTO):
		default:
			l.backOff(now, err)
			return
		}
	}
}

// backOff stops accepting for a while: lack of descriptors or memory passes.
func (l *Loop) backOff(now time.Time, err error) {
	if l.backoff == 0 {
		l.Logger.Warn("cannot accept a connection; retrying", "listener", l.listener.addr, "error", err)
	}
	l.backoff = socket.AcceptBackoff(l.backoff)
	l.acceptAt = now.Add(l.backoff)
	l.removeFromEpoll(l.listener.fd)
}

// resetOnClose makes the other side see a reset when the descriptor is closed.
func resetOnClose(fd int) {
	_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
}

func toAddrPort(peer syscall.Sockaddr) netip.AddrPort {
	switch a := peer.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *syscall.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	default:
		return netip.AddrPort{}
	}
}
