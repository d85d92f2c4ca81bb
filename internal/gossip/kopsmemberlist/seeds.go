package kopsmemberlist

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	hashicorp "github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"
)

const (
	rejoinInterval     = 10 * time.Second
	minRejoinInterval  = time.Second // until there is another member and its state; doubled each time
	seedsInterval      = time.Hour
	seedsRetryInterval = time.Minute
	seedsTimeout       = 10 * time.Second
	joinStagger        = 50 * time.Millisecond // how long a join delays the next
	maxJoins           = 128                   // concurrently
	maxRejoins         = 32                    // in a round, of addresses that were tried before
)

// joiner finds members and keeps this one joined to them.
type joiner struct {
	node      *Node
	seeds     []netip.AddrPort             // of the last successful query
	next      time.Time                    // when to query them again
	lastError string                       // of the last query; logged once
	tried     map[netip.AddrPort]time.Time // when each missing address was last tried
}

// joinLoop joins all missing members and seeds, round after round until ctx ends.
func (s *joiner) joinLoop(ctx context.Context, ml *hashicorp.Memberlist) {
	wait := minRejoinInterval
	for {
		s.joinMissing(ctx, ml)
		others := s.node.otherMembers()
		if len(others) > 0 && !s.node.isSynced() && ctx.Err() == nil {
			// They are known from gossip alone, as after joining a seed that was still starting. Upstream would take
			// pushPullInterval or longer to exchange states.
			s.join(ml, others[rand.N(len(others))].addr)
		}
		if len(others) > 0 && s.node.isSynced() {
			wait = rejoinInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-s.node.reseed:
			s.next = time.Time{}
		case <-time.After(wait):
		}
		wait = min(2*wait, rejoinInterval)
		if len(s.node.otherMembers()) == 0 {
			s.next = earlier(s.next, time.Now().Add(seedsRetryInterval-rejoinInterval))
		}
		if time.Now().After(s.next) {
			s.querySeeds(ctx)
		}
	}
}

// joinMissing joins the addresses that are due. One join brings all members that its peer knows, which then need none of their own: so
// each join has a head start on the next.
func (s *joiner) joinMissing(ctx context.Context, ml *hashicorp.Memberlist) {
	var joins errgroup.Group
	joins.SetLimit(maxJoins)
	for _, addr := range s.dueAddrs(time.Now()) {
		if ctx.Err() != nil || s.node.isMember(addr) {
			continue
		}
		done := make(chan struct{})
		joins.Go(func() error {
			defer close(done)
			s.join(ml, addr)
			return nil
		})
		select {
		case <-done:
		case <-time.After(joinStagger):
		}
	}
	_ = joins.Wait() // a failed join is no error here
}

func (s *joiner) join(ml *hashicorp.Memberlist, addr netip.AddrPort) {
	if _, err := ml.Join([]string{addr.String()}); err != nil {
		s.node.log.Debug("cannot join a seed", "addr", addr, "error", err)
		return
	}
	// A kOps member does not pass on the state that the join gave it.
	s.node.requestRelay()
}

// dueAddrs returns the missing addresses to try in this round: all that are new, and of the others those that have waited longest. A
// cluster may have a thousand instances that do not gossip.
func (s *joiner) dueAddrs(now time.Time) []netip.AddrPort {
	missing := s.node.addrsToJoin(s.seeds, now)
	// In random order, so that not all members of a starting cluster join the same one.
	rand.Shuffle(len(missing), func(i, j int) { missing[i], missing[j] = missing[j], missing[i] })
	slices.SortStableFunc(missing, func(a, b netip.AddrPort) int { return s.tried[a].Compare(s.tried[b]) })
	tried := make(map[netip.AddrPort]time.Time, len(missing))
	var due []netip.AddrPort
	rejoins := 0
	for _, addr := range missing {
		last, again := s.tried[addr]
		if again {
			rejoins++
		}
		if rejoins <= maxRejoins {
			due, last = append(due, addr), now
		}
		tried[addr] = last
	}
	s.tried = tried
	return due
}

// querySeeds queries Config.Seeds, and keeps the result unless it fails or is empty.
func (s *joiner) querySeeds(ctx context.Context) {
	if s.node.cfg.Seeds == nil {
		s.next = time.Now().Add(seedsInterval)
		return
	}
	askCtx, cancel := context.WithTimeout(ctx, seedsTimeout)
	defer cancel()
	seeds, err := s.node.cfg.Seeds(askCtx)
	if err == nil && len(seeds) == 0 {
		err = errors.New("no seeds found")
	}
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		s.next = time.Now().Add(seedsRetryInterval)
		if text := err.Error(); text != s.lastError {
			s.lastError = text
			s.node.log.Warn("cannot look up seeds; keeping the known ones", "error", err)
		}
		return
	}
	if s.lastError != "" {
		s.lastError = ""
		s.node.log.Info("seed lookup recovered")
	}
	s.seeds, s.next = seeds, time.Now().Add(seedsInterval)
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
