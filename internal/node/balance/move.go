package balance

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/node/notify"
)

const (
	moveTick = 100 * time.Millisecond
	// drainBatches is the number of batches in which a server's idle connections are closed, so that its clients do not
	// all reconnect at once.
	moveParts = 50
	// refusalGrace is how long the connections of a server that refuses new ones are left open: it may be back in a
	// moment.
	blip = 2 * time.Second
	// removalGrace is the same for a removed server that neither refuses nor drains. After a second without network,
	// the local health checks and those of the server's source need several seconds to see it again.
	recess = 10 * time.Second
	// A connection is idle after idleThreshold, or after shortIdleThreshold once its server has been removed for
	// shortIdleAfter.
	quietFor   = time.Second
	patientFor = 3 * time.Second
	briefly    = 300 * time.Millisecond

	// unresponsiveTimeout is how long a machine may leave packets unanswered before all connections to it are closed.
	// TCP survives shorter outages, such as a replugged cable.
	lostFor = 2 * time.Second
	// hungTimeout is the same for a process whose machine does respond. Its requests may still be answered: a live
	// migration or snapshot pauses a machine for up to three seconds.
	hungFor = 3100 * time.Millisecond
	// referenceMaxAge is how recently another server must have responded; otherwise the cause may be on this node.
	provenFor = 500 * time.Millisecond
	// probeAfterSilence is how long a server's connections may be silent before it is probed.
	idleFor = time.Second
)

// runDrainLoop runs until ctx ends. It drains the connections of removed servers, and keeps connections ready to resume
// when a network outage ends.
func (b *Balancer) move(ctx context.Context) {
	var knocks sync.WaitGroup
	defer knocks.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.moving:
		}
		for {
			next := b.moveSome(time.Now(), func(s *server) {
				knocks.Go(func() { b.knock(ctx, s) })
			})
			if next.IsZero() {
				break
			}
			select {
			case <-ctx.Done():
				notify.Send(b.moving) // another listener's drain loop takes over
				return
			case <-b.moving:
			case <-time.After(time.Until(next)):
			}
		}
	}
}

// closePolicy selects the connections of a server to close now.
type departure struct {
	all    bool          // also those with a request in flight
	quiet  time.Duration // otherwise, how long a connection must have been idle
	most   int           // and how many to close at most
	reason string
}

// drainOnce closes the connections that are due, starts probes, and returns when to run again: zero if no server needs
// monitoring.
func (b *Balancer) moveSome(now time.Time, knock func(s *server)) (next time.Time) {
	b.mu.Lock()
	clock := b.clock(now)
	witness := b.witness()
	var partings []parting
	more, wait := false, moveTick
	for _, s := range b.servers {
		if !b.inDoubt(s) {
			continue
		}
		more = true
		s.hasten()
		if s.state.inRotation() {
			continue
		}
		if witness == nil || witness.machine.lasts(now) > 2*knockEvery {
			// There is no better server, or this node may be cut off: silence means nothing now.
			s.left, s.machine, s.process = now, silence{}, silence{}
			continue
		}
		b.listen(s)
		if s.knocked.Before(s.left) {
			likely, surely := s.silentSince(clock, b.clock(s.left), b.clock(s.lastHeard()))
			s.machine.asked(b.moment(likely)) // after a short outage the server answers the first probe
			s.process.asked(b.moment(surely))
		}
		if s.state.draining() {
			s.machine.reacted(now) // it answers the health checks
			s.process.reacted(now)
		}
		d := s.departure(now, witness.lastHeard(), b.cfg.moveTimeout)
		closing := make(map[link]int64)
		for l := range s.links {
			spoken := l.Traffic().Spoken.Load()
			if d.all || len(closing) < d.most && l.Traffic().Quiet(clock, d.quiet) {
				closing[l] = spoken
			}
		}
		if len(closing) > 0 {
			partings = append(partings, parting{d, s.addr, closing})
		}
		s.knock(now, knock)
		wait = min(wait, s.untilGivenUp(now))
	}
	if more && witness != nil {
		witness.knock(now, knock)
	}
	b.mu.Unlock()
	for _, p := range partings {
		b.part(p)
	}
	if more {
		next = now.Add(wait)
	}
	return next
}

// needsMonitoring reports whether a server has connections although it left the set or all servers look down. Called
// with mu held.
func (b *Balancer) inDoubt(s *server) bool {
	return len(s.links) > 0 && (!s.state.inRotation() || b.set.Isolated())
}

// resetRetransmitBackoff undoes TCP's backoff on connections with a request in flight, so they resume when the network
// does. Called with Balancer.mu held.
func (s *server) hasten() {
	for l := range s.links {
		if l.Traffic().Waits.Load() {
			l.ResetRetransmitBackoff()
		}
	}
}

// closeBatch is a closePolicy with the links that it selected, and when each was last used.
type parting struct {
	departure
	server netip.AddrPort
	links  map[link]int64
}

func (b *Balancer) part(p parting) {
	level := slog.LevelDebug
	if p.all {
		level = slog.LevelInfo
	}
	b.cfg.Logger.Log(context.Background(), level, "closing connections", "server", p.server, "connections", len(p.links), "reason", p.reason)
	for l, spoken := range p.links {
		if p.all {
			l.End()
		} else {
			l.EndIfIdle(spoken)
		}
	}
}

const (
	// The bounds of the time that the health checks need to detect a silent server.
	foundAfter  = 800 * time.Millisecond
	foundWithin = 3 * time.Second
	// A missing answer may only be slow, and the server may have run until its next check, healthCheckInterval later.
	// That is not assumed when manyMissed answers are missing at once.
	checkedWithin = time.Second
	manyMissed    = 3
)

// silentSince estimates since when a server that was just removed has been silent. All times are as in stream.Traffic.
// A request from before the server's last response does not count: that answer is only slow.
func (s *server) silentSince(now, left, heard int64) (likely, surely int64) {
	found := left - int64(foundAfter)
	if found <= heard {
		found = now // removed for another reason, or only just; the probes will tell
	}
	missed := []int64{found}
	for l := range s.links {
		if asked, ok := l.Traffic().Missed(now); ok && asked > max(heard, left-int64(foundWithin)) {
			missed = append(missed, asked)
		}
	}
	slices.Sort(missed)
	surely = min(found, missed[0]+int64(checkedWithin))
	if len(missed) >= manyMissed {
		surely = min(surely, missed[manyMissed-1])
	}
	return missed[0], surely
}

// chooseClosePolicy decides by how long a removed server has been silent, and when another server last responded.
func (s *server) departure(now, otherHeard time.Time, moveTimeout time.Duration) departure {
	silent := !s.knocking.IsZero() && s.untilKnocksCount(now) <= 0 && now.Sub(otherHeard) < provenFor
	some := len(s.links)/moveParts + 1
	quiet := quietFor
	if now.Sub(s.left) >= patientFor {
		quiet = briefly
	}
	switch {
	case now.Sub(s.left) >= moveTimeout:
		return departure{all: true, reason: "drain timeout expired"}
	case silent && s.machine.lasts(now) >= lostFor:
		return departure{all: true, reason: "server's machine is unresponsive"}
	case silent && s.process.lasts(now) >= hungFor:
		return departure{all: true, reason: "server is hung"}
	case silent && s.process.lasts(now) >= lostFor:
		return departure{quiet: briefly, most: len(s.links), reason: "idle, and server is hung"}
	case s.state.draining() || s.state.refusing() && now.Sub(s.left) >= blip || now.Sub(s.left) >= recess:
		return departure{quiet: quiet, most: some, reason: "idle, and server is out of rotation"}
	default:
		return departure{}
	}
}

// untilProbesOverdue returns how much longer the probes may go unanswered. The first probe may be lost, unless it is
// known to have connected.
func (s *server) untilKnocksCount(now time.Time) time.Duration {
	if s.greeting {
		return s.knocking.Add(knockEvery).Sub(now)
	}
	return s.knocking.Add(2 * knockEvery).Sub(now)
}

// untilNextDeadline returns the time until the server's silence reaches a limit, or until the next tick if that is
// sooner. Clients are waiting, so limits are not rounded up to a tick.
func (s *server) untilGivenUp(now time.Time) time.Duration {
	wait := moveTick
	for _, left := range []time.Duration{lostFor - s.machine.lasts(now), hungFor - s.process.lasts(now), s.untilKnocksCount(now)} {
		if left > 0 {
			wait = min(wait, left)
		}
	}
	return wait
}

// referenceServer returns the working backend that responded most recently, or nil. A removed server is drained only
// while there is a better one. Called with mu held.
func (b *Balancer) witness() (best *server) {
	for _, s := range b.members {
		if b.set.Isolated() || !s.proven() || b.own[s.addr] {
			continue
		}
		b.listen(s)
		if best == nil || s.lastHeard().After(best.lastHeard()) {
			best = s
		}
	}
	return best
}

// isKnownToWork reports whether the health checks or, where there are none, a client found that the server works.
func (s *server) proven() bool {
	return s.state == stateHealthy || s.kind.unchecked && !s.process.heard.IsZero() && !s.failing
}

func (s *server) lastHeard() time.Time {
	if s.process.heard.After(s.machine.heard) {
		return s.process.heard
	}
	return s.machine.heard
}

// recordLinkActivity counts the latest data on the server's links as a response. Called with mu held.
func (b *Balancer) listen(s *server) {
	latest := int64(0)
	for l := range s.links {
		latest = max(latest, l.Traffic().Heard.Load())
	}
	if latest > 0 {
		s.machine.reacted(b.moment(latest))
		s.process.reacted(b.moment(latest))
	}
}

// probeIfDue probes the server once after its removal, and then whenever it has been silent for a while. Called with
// Balancer.mu held.
func (s *server) knock(now time.Time, knock func(s *server)) {
	patience, heard := idleFor, s.process.heard
	if s.state.inRotation() {
		patience, heard = provenFor/2, s.lastHeard()
	}
	asked := s.state.inRotation() || !s.knocked.Before(s.left)
	switch {
	case asked && now.Sub(heard) < patience:
		s.knocking = time.Time{}
		return
	case now.Sub(s.knocked) < knockEvery:
		return
	}
	if s.knocking.IsZero() {
		s.knocking = now
	}
	s.knocked = now
	s.machine.asked(now)
	if !s.state.inRotation() && !s.greeting {
		s.process.asked(now)
	}
	knock(s)
}
