package balance_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The kernel doubles the time between retransmissions up to a second, at which a request would go on that long after a gap.
func TestRetransmissionsStayCloseWhileAllServersLookDown(t *testing.T) {
	var name unix.Utsname
	var major, minor int
	if unix.Uname(&name) == nil {
		fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor)
	}
	longest := time.Second - time.Microsecond
	switch release := major*100 + minor; {
	case release < 615:
		fixture.Missing(t, "Linux before 6.15 cannot limit TCP's retransmit backoff")
	case release < 619:
		t.Log("Linux before 6.19 cannot reset TCP's retransmit backoff, so only its limit of a second is tested.")
		longest = time.Second
	}
	for _, carrier := range []string{"loop", "goroutines"} {
		t.Run(carrier, func(t *testing.T) {
			t.Parallel()
			server := newEcho(t, 0)
			b := balance.New(balance.Config{})
			update(t, b, set(t, server.addr))
			c := mustJoin(t, start(t, b))
			if carrier == "goroutines" {
				bulk := make([]byte, 1<<20)
				rand.Read(bulk)
				c.carries(t, bulk)
				carriers(t, b, 0, 1)
			}
			server.control(func(fd int) error {
				nothing := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
				return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &nothing})
			})
			io.WriteString(c, "ping")
			update(t, b, withHealth(t, []netip.AddrPort{server.addr}, server.addr, endpoint.Down))
			// Those that Linux does not double (TCP_THIN_LINEAR_TIMEOUTS) are over after the seventh.
			eventually(t, "the ninth retransmission, and then a timeout of at most "+longest.String(), func() bool {
				info := socketTo(server.addr)
				return info.Retransmits >= 9 && time.Duration(info.Rto)*time.Microsecond <= longest
			})
			server.control(func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) })
			c.SetDeadline(time.Now().Add(patience))
			if _, err := io.ReadFull(c, make([]byte, 4)); err != nil {
				t.Errorf("no answer after the gap: %v", err)
			}
		})
	}
}

// control calls f with the descriptor of each connection.
func (e *echo) control(f func(fd int) error) {
	e.t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	for conn := range e.conns {
		raw, err := conn.(*net.TCPConn).SyscallConn()
		if err == nil {
			raw.Control(func(fd uintptr) { err = f(int(fd)) })
		}
		if errors.Is(err, unix.EPERM) {
			fixture.Missing(e.t, "a filter on a TCP socket needs root")
		} else if err != nil {
			e.t.Fatal(err)
		}
	}
}

// socketTo returns the kernel's information on this process's only connection to a server.
func socketTo(server netip.AddrPort) unix.TCPInfo {
	open, _ := os.ReadDir("/proc/self/fd")
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		peer, _ := unix.Getpeername(fd)
		if to, ok := peer.(*unix.SockaddrInet4); !ok || to.Addr != server.Addr().As4() || to.Port != int(server.Port()) {
			continue
		}
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			return *info
		}
	}
	return unix.TCPInfo{}
}
