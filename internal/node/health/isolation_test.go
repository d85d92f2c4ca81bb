package health_test

import (
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

var fleet = []netip.AddrPort{first, netip.MustParseAddrPort("172.20.0.5:443"), netip.MustParseAddrPort("172.20.0.6:443")}

// neverOneByOne follows the results for a while, and fails the test when a server is down while another is not.
func neverOneByOne(t *testing.T, c *health.Checker, length time.Duration) {
	t.Helper()
	end := time.After(length)
	for {
		down := 0
		for _, r := range c.Results() {
			if r.Health == endpoint.Down {
				down++
			}
		}
		if down > 0 && down < len(fleet) {
			t.Fatalf("the network was away, and one was blamed: %v", c.Results())
		}
		select {
		case <-c.Changed():
		case <-end:
			return
		}
	}
}

// Whenever a node's own network goes and however soon it is back, no server is ever blamed for it: not those either that
// were asked a moment too early or are heard a moment later than the first.
func TestNoServerIsBlamedForThisNodesNetwork(t *testing.T) {
	for _, away := range []time.Duration{300, 500, 900, 1200, 1500, 2000, 5000} {
		for offset := time.Duration(0); offset < time.Second; offset += 90 * time.Millisecond {
			bubbleOf(t, fleet, func(t *testing.T, n *network, c *health.Checker) {
				time.Sleep(10*time.Second + offset) // their checks have drifted apart
				drain(c)
				all := func(vanished bool) {
					for _, a := range fleet {
						n.change(a, func(s *server) { s.vanished = vanished })
					}
				}
				all(true)
				time.AfterFunc(away*time.Millisecond, func() { all(false) })
				neverOneByOne(t, c, away*time.Millisecond+5*time.Second)
				for a, r := range c.Results() {
					if r.Health != endpoint.Up {
						t.Errorf("%s is %s 5 s after the network's return", a, r.Health)
					}
				}
			})
		}
	}
}

func TestAServerThatDidNotComeBackWithTheNetworkIsFoundDown(t *testing.T) {
	var longest time.Duration
	for offset := time.Duration(0); offset < time.Second; offset += 90 * time.Millisecond {
		bubbleOf(t, fleet, func(t *testing.T, n *network, c *health.Checker) {
			for _, a := range fleet {
				n.change(a, func(s *server) { s.vanished = true })
			}
			becomes(t, c, endpoint.Down)
			time.Sleep(5*time.Second + offset)
			n.change(fleet[1], func(s *server) { s.vanished = false })
			began := time.Now()
			for c.Results()[fleet[1]].Health != endpoint.Up {
				<-c.Changed()
			}
			if got := c.Results()[first]; got.Health != endpoint.Unknown {
				t.Errorf("the other is %s (%s) when the first is heard, want unknown: nobody asked it since", got.Health, got.Reason)
			}
			for c.Results()[first].Health != endpoint.Down {
				<-c.Changed()
			}
			longest = max(longest, time.Since(began))
		})
	}
	if want := 1600 * time.Millisecond; longest > want {
		t.Errorf("took up to %s, want at most %s", longest, want)
	}
}

func TestWhatThisNodeLacksIsNoVerdict(t *testing.T) {
	for _, lack := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM} {
		t.Run(lack.Error(), func(t *testing.T) {
			bubbleOf(t, fleet, func(t *testing.T, n *network, c *health.Checker) {
				n.change(first, func(s *server) { s.closes, s.fails = true, lack })
				synctest.Sleep(20 * time.Second)
				if got := c.Results()[first]; got.Health != endpoint.Up {
					t.Errorf("%s (%s), want up as before", got.Health, got.Reason)
				}
				n.change(first, func(s *server) {
					if s.dials > 150 {
						t.Errorf("%d dials in 20 s without a descriptor", s.dials)
					}
					s.fails, s.refuses = nil, true
				})
				time.Sleep(2 * time.Second)
				if got := c.Results()[first]; got.Health != endpoint.Down {
					t.Errorf("%s once it can be asked and refuses, want down", got.Health)
				}
			})
		})
	}
}

func TestNoWayToAServerCountsOnlyWhileThereIsOneToOthers(t *testing.T) {
	bubbleOf(t, fleet, func(t *testing.T, n *network, c *health.Checker) {
		cut := func(servers []netip.AddrPort, why error) {
			for _, a := range servers {
				n.change(a, func(s *server) { s.closes, s.fails = true, why })
			}
		}
		cut(fleet, syscall.ENETUNREACH)
		time.AfterFunc(3*time.Second, func() { cut(fleet, nil) })
		neverOneByOne(t, c, 8*time.Second)
		cut(fleet[:1], syscall.ENETUNREACH)
		time.Sleep(2 * time.Second)
		if got := c.Results()[first]; got.Health != endpoint.Down || got.Reason != "connect: network is unreachable" {
			t.Errorf("%s (%s) while others are reached, want down", got.Health, got.Reason)
		}
	})
}

// A server that is too busy to accept still serves those whom it has.
func TestAServerThatAnswersOnlyOnOldConnectionsDrains(t *testing.T) {
	bubbleOf(t, fleet[:2], func(t *testing.T, n *network, c *health.Checker) {
		time.Sleep(5 * time.Second)
		n.change(first, func(s *server) { s.silentSince = true })
		c.Report(first, syscall.ETIMEDOUT)
		for range 10 {
			time.Sleep(2 * time.Second)
			if got := c.Results()[first]; got.Health != endpoint.Draining {
				t.Fatalf("%s (%s), want draining", got.Health, got.Reason)
			}
		}
		n.change(first, func(s *server) { s.vanished = true })
		time.Sleep(3 * time.Second)
		if got := c.Results()[first]; got.Health != endpoint.Down {
			t.Errorf("%s (%s) once it answers nowhere, want down", got.Health, got.Reason)
		}
		n.change(first, func(s *server) { s.vanished, s.silentSince = false, false })
		time.Sleep(2 * time.Second)
		if got := c.Results()[first]; got.Health != endpoint.Up {
			t.Errorf("%s (%s) once it accepts again, want up", got.Health, got.Reason)
		}
	})
}
