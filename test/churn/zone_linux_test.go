//go:build binaries && full

package churn

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

const ownNamespace = "/proc/thread-self/ns/net"

// A zone is a network namespace in which all of 10.77.N.0/24 is local. Its only link leads to the other zone.
type zone struct {
	n         int
	namespace *os.File
}

func newZones(t *testing.T) (zones [2]zone) {
	t.Helper()
	for n := range zones {
		z := &zones[n]
		z.n = n
		err := excursion(func() (err error) {
			if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
				z.namespace, err = os.Open(ownNamespace)
			}
			return err
		})
		if err != nil {
			fixture.Missing(t, "no network namespace: %v", err)
		}
		t.Cleanup(func() { z.namespace.Close() })
	}
	zones[0].ip(t, "link add name trunk0 type veth peer name trunk1 netns /proc/%d/fd/%d", os.Getpid(), zones[1].namespace.Fd())
	for n, z := range zones {
		z.ip(t, "link set lo up")
		z.ip(t, "address add 10.77.%d.254/24 dev lo", n)
		z.ip(t, "address add 10.77.9.1%d/24 dev trunk%[1]d", n)
		z.ip(t, "link set trunk%d up", n)
		z.ip(t, "route add 10.77.%d.0/24 via 10.77.9.1%[1]d", 1-n)
	}
	return zones
}

// excursion calls f on one thread, and brings that back to its network namespace.
func excursion(f func() error) error {
	home, err := os.Open(ownNamespace)
	if err != nil {
		return err
	}
	defer home.Close()
	runtime.LockOSThread()
	result := f()
	if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
		return err // the thread ends with its goroutine
	}
	runtime.UnlockOSThread()
	return result
}

// do calls f in the zone. Sockets and processes that it makes stay there.
func (z zone) do(f func() error) error {
	return excursion(func() error {
		if err := unix.Setns(int(z.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

func (z zone) must(t *testing.T, f func() error) {
	t.Helper()
	if err := z.do(f); err != nil {
		t.Fatal(err)
	}
}

func (z zone) ip(t *testing.T, format string, args ...any) {
	t.Helper()
	cmd := exec.Command("ip", strings.Fields(fmt.Sprintf(format, args...))...)
	cmd.Stderr = t.Output()
	z.must(t, cmd.Run)
}

// cut makes what is sent to the other zone vanish without an error, or arrive again.
func (z zone) cut(t *testing.T, cut bool) {
	t.Helper()
	if cut {
		z.ip(t, "neighbour replace 10.77.9.1%d dev trunk%d lladdr 02:00:00:00:00:01 nud permanent", 1-z.n, z.n)
	} else {
		z.ip(t, "neighbour delete 10.77.9.1%d dev trunk%d", 1-z.n, z.n)
	}
}

func (z zone) dialFrom(from netip.Addr) func(context.Context, netip.AddrPort) (net.Conn, error) {
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	return func(ctx context.Context, to netip.AddrPort) (conn net.Conn, err error) {
		err = z.do(func() error {
			conn, err = d.DialContext(ctx, "tcp4", to.String())
			return err
		})
		return conn, err
	}
}
