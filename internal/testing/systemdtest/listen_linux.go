package systemdtest

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// Listen listens on the machine's network, so that a test can serve its units.
func (m *Machine) Listen(t *testing.T, addr string) (l net.Listener) {
	t.Helper()
	network, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.pid))
	if err != nil {
		t.Fatal(err)
	}
	defer network.Close()
	var entered sync.WaitGroup
	entered.Go(func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		if err = unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err == nil {
			l, err = net.Listen("tcp", addr)
		}
	})
	if entered.Wait(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}
