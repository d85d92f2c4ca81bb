package kopsmemberlist

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	hashicorp "github.com/hashicorp/memberlist"
)

func TestANewMemberFindsTheOthersAmongManyDeadSeeds(t *testing.T) {
	inLab(t, func(t *testing.T, lab *lab) {
		workers := lab.startN(3)
		all := []netip.AddrPort{addrOf(2)}
		for i := range 100 {
			all = append(all, addrOf(100+i))
		}
		lab.fabric.SetCut(func(_, to netip.AddrPort) bool { return to.Addr().As16()[15] >= 100 })
		cfg := lab.config(50)
		cfg.Seeds = seeds(all...)
		lab.start(cfg).publish(t, apiKey, "10.0.0.50")
		lab.until(7*time.Second, "the workers have the record", func() bool {
			return workers[0].has(apiKey, "10.0.0.50") && workers[1].has(apiKey, "10.0.0.50") && workers[2].has(apiKey, "10.0.0.50")
		})
	})
}

func TestSeedsThatDoNotGossipAreRetriedInTurns(t *testing.T) {
	n, err := New(Config{Listen: addrOf(0)})
	if err != nil {
		t.Fatal(err)
	}
	s, now := joiner{node: n}, time.Now()
	for i := range 30 * maxRejoins {
		s.seeds = append(s.seeds, addrOf(i+1))
	}
	if due := s.dueAddrs(now); len(due) != len(s.seeds) {
		t.Fatalf("%d of %d seeds are tried at first", len(due), len(s.seeds))
	}
	retried := make(map[netip.AddrPort]bool)
	for range 30 {
		now = now.Add(rejoinInterval)
		due := s.dueAddrs(now)
		if len(due) != maxRejoins {
			t.Fatalf("%d seeds are retried in a round, want %d", len(due), maxRejoins)
		}
		for _, addr := range due {
			retried[addr] = true
		}
	}
	if len(retried) != len(s.seeds) {
		t.Errorf("%d of %d seeds had their turn", len(retried), len(s.seeds))
	}
}

func TestReseedJoinsNewSeedsAtOnce(t *testing.T) {
	inLab(t, func(t *testing.T, lab *lab) {
		var seed atomic.Int32
		worker, controlPlane := lab.config(0), lab.config(4)
		worker.Seeds = func(context.Context) ([]netip.AddrPort, error) {
			return []netip.AddrPort{addrOf(int(seed.Load()))}, nil
		}
		controlPlane.Seeds = nil
		w := lab.start(worker)
		lab.start(controlPlane)
		time.Sleep(20 * time.Second)
		isControlPlane := func(a netip.Addr) bool { return a == addrOf(4).Addr() }
		if w.Reaches(isControlPlane) {
			t.Fatal("it reaches a member that is not a seed")
		}
		seed.Store(4)
		w.Reseed()
		lab.until(time.Second, "it reaches the new seed", func() bool { return w.Reaches(isControlPlane) })
	})
}

// slowStart prolongs the moment in which upstream already answers joins, but does not list its own member yet.
type slowStart struct{ hashicorp.Transport }

func (s slowStart) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	time.Sleep(time.Second) // once before it listens, and once after
	return s.Transport.FinalAdvertiseAddr(ip, port)
}

func TestAMemberThatJoinsAStartingSeedGetsItsState(t *testing.T) {
	inLab(t, func(t *testing.T, lab *lab) {
		seed := lab.config(0)
		seed.Transport = slowStart{seed.Transport}
		lab.start(seed)
		time.Sleep(1500 * time.Millisecond)
		lab.until(2*time.Second, "it has the seed's state", lab.start(lab.config(1)).isSynced)
	})
}
