//go:build binaries && full

package address

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A run begins where the one before has ended: a serves and b yields. It returns once a node serves.
var runs = []struct {
	name          string
	fault, repair func(*site)
}{
	{"two-at-once", func(s *site) {
		s.startDaemon(s.a)
		s.startDaemon(s.b)
		s.until("a node serves", func() bool { return s.serves(s.a) || s.serves(s.b) })
	}, func(*site) {}},
	{"split", cut, restore},
	{"hangs", func(s *site) {
		s.must(s.a.daemon.Signal(syscall.SIGSTOP))
		next := s.b
		if s.vpc != nil {
			next = s.a // whose server works all the same
		}
		s.until(next.Name+" serves", func() bool { return s.serves(next) })
	}, wake},
	{"hangs-in-a-split", func(s *site) {
		s.must(s.a.daemon.Signal(syscall.SIGSTOP))
		cut(s)
	}, func(s *site) { restore(s); wake(s) }},
	{"server-hangs", func(s *site) {
		s.must(s.a.server.Signal(syscall.SIGSTOP))
		awaitSuccessor(s)
	}, func(s *site) { s.must(s.a.server.Signal(syscall.SIGCONT)) }},
}

func cut(s *site) {
	s.must(s.network.Cut(s.Context(), s.a.Name))
	awaitSuccessor(s)
}

func awaitSuccessor(s *site) {
	if s.vpc != nil { // a successor, which is bound by no truce of the runs before
		s.must(s.b.daemon.Stop(s.Context(), time.Minute))
		s.startDaemon(s.b)
	}
	s.until("the other node serves", func() bool { return s.serves(s.b) })
}

func restore(s *site) { s.must(s.network.Restore(s.Context(), s.a.Name)) }
func wake(s *site)    { s.must(s.a.daemon.Signal(syscall.SIGCONT)) }

// It prints a line for each run that ends with one server: address NETWORK RUN SECONDS_UNTIL_SERVED.
func TestOneServerIsBehindAnAddress(t *testing.T) {
	needNamespaces(t)
	for network, addr := range map[string]string{"arp": "10.213.200.1", "ndp": "fd00:213::200:1", "aws": "10.213.200.1"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, addr, network == "aws")
			for _, r := range runs {
				began := time.Now()
				r.fault(s)
				took := time.Since(began)
				r.repair(s)
				s.settle()
				fmt.Printf("address %s %s %.1f\n", network, r.name, took.Seconds())
			}
		})
	}
}

// DHCP removes the node's address when the carrier is lost, and adds it again.
func TestOneServerKeepsItsOwnAddressFirst(t *testing.T) {
	needNamespaces(t)
	s := newSite(t, "10.213.200.1", true)
	s.startDaemon(s.a)
	s.until("a serves", func() bool { return s.serves(s.a) })
	first := func() (device, prefix string) {
		fields := strings.Fields(s.ip(s.a.Node, "-o", "-4", "address", "show", "scope", "global"))
		return fields[1], fields[3]
	}
	device, own := first()
	restored := func() bool {
		has := s.has(s.a)
		_, prefix := first()
		return has && prefix == own && s.serves(s.a)
	}

	s.must(s.a.daemon.Signal(syscall.SIGSTOP))
	s.ip(s.a.Node, "address", "delete", own, "dev", device)
	s.ip(s.a.Node, "address", "add", own, "dev", device)
	wake(s)
	s.until("the floating IP is behind the node's own again", restored)

	s.ip(s.a.Node, "address", "delete", own, "dev", device)
	s.until("the floating IP is not the only address", func() bool { return !s.has(s.a) })
	s.ip(s.a.Node, "address", "add", own, "dev", device)
	s.until("the floating IP is back", restored)
}

func needNamespaces(t *testing.T) {
	t.Helper()
	if err := netns.Check(); err != nil {
		fixture.Missing(t, "%v", err)
	}
}
