package eventloop

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance/socket"
)

// Kernel has the calls by which a loop reaches servers and waits. Tests replace it to run loops on real sockets in
// testing/synctest, whose clock stands still while a goroutine waits in a system call.
type Kernel interface {
	// Connect, Connected and NewConn are those of package socket.
	Connect(server netip.AddrPort) (fd int, err error)
	Connected(ctx context.Context, deadline time.Time, fd int, server netip.AddrPort) (net.Conn, error)
	NewConn(fd int, peer netip.AddrPort) net.Conn
	// Wait is epoll_wait(2), without a timeout if deadline is zero. A busy loop keeps its P meanwhile; see raw_linux.go.
	Wait(epollFD int, events []unix.EpollEvent, deadline time.Time, busy bool) (int, error)
	// Wake writes to an eventfd(2).
	Wake(eventFD int)
}

// linux is the real Kernel.
type linux struct{}

func (linux) Connect(server netip.AddrPort) (int, error) { return socket.Connect(server, true) }

func (linux) Connected(ctx context.Context, deadline time.Time, fd int, server netip.AddrPort) (net.Conn, error) {
	return socket.Connected(ctx, deadline, fd, server)
}

func (linux) NewConn(fd int, peer netip.AddrPort) net.Conn { return socket.NewConn(fd, peer) }

// Wait calls epoll_wait until deadline, if set. With busy it waits only briefly, without yielding to Go's scheduler.
func (linux) Wait(epollFD int, events []unix.EpollEvent, deadline time.Time, busy bool) (int, error) {
	ms := -1
	if !deadline.IsZero() {
		ms = int(max(time.Until(deadline), 0)/time.Millisecond) + 1
	}
	if busy {
		return epollWaitBriefly(epollFD, events, ms)
	}
	return unix.EpollWait(epollFD, events, ms)
}

func (linux) Wake(eventFD int) {
	_, _ = unix.Write(eventFD, binary.NativeEndian.AppendUint64(nil, 1))
}
