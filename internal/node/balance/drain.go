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
	drainTick = 100 * time.Millisecond
	// drainBatches is the number of batches in which a server's idle connections are closed, so that its clients do not
	// all reconnect at once.
	drainBatches = 50
	// refusalGrace is how long the connections of a server that refuses new ones are left open: it may be back in a
	// moment.
	refusalGrace = 2 * time.Second
	// removalGrace is the same for a removed server that neither refuses nor drains. After a second without network,
	// the local health checks and those of the server's source need several seconds to see it again.
	removalGrace = 10 * time.Second
	// A connection is idle after idleThreshold, or after shortIdleThreshold once its server has been removed for
	// shortIdleAfter.
	idleThreshold      = time.Second
	shortIdleAfter     = 3 * time.Second
	shortIdleThreshold = 300 * time.Millisecond

	// unresponsiveTimeout is how long a machine may leave packets unanswered before all connections to it are closed.
	// TCP survives shorter outages, such as a replugged cable.
	unresponsiveTimeout = 2 * time.Second
	// hungTimeout is the same for a process whose machine does respond. Its requests may still be answered: a live
	// migration or snapshot pauses a machine for up to three seconds.
	hungTimeout = 3100 * time.Millisecond
	// referenceMaxAge is how recently another server must have responded; otherwise the cause may be on this node.
	referenceMaxAge = 500 * time.Millisecond
	// probeAfterSilence is how long a server's connections may be silent before it is probed.
	probeAfterSilence = time.Second
)

// runDrainLoop runs until ctx ends. It drains the connections of removed servers, and keeps connections ready to resume
// when a network outage ends.
func (b *Balancer) runDrainLoop(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.drainWakeup:
		}
		for {
			next := b.drainOnce(time.Now(), func(s *server) {
				probes.Go(func() { b.probe(ctx, s) })
			})
			if next.IsZero() {
				break
			}
			select {
			case <-ctx.Done():
				notify.Send(b.drainWakeup) // another listener's drain loop takes over
				return
			case <-b.drainWakeup:
			case <-time.After(time.Until(next)):
			}
		}
	}
}

// closePolicy selects the connections of a server to close now.
type closePolicy struct {
	all     bool          // also those with a request in flight
	minIdle time.Duration // otherwise, how long a connection must have been idle
	limit   int           // and how many to close at most
	reason  string
}

// drainOnce closes the connections that are due, starts probes, and returns when to run again: zero if no server needs
// monitoring.
func (b *Balancer) drainOnce(now time.Time, startProbe func(s *server)) (next time.Time) {
	b.mu.Lock()
	clock := b.clock(now)
	reference := b.referenceServer()
	var batches []closeBatch
	more, wait := false, drainTick
	for _, s := range b.servers {
		if !b.needsMonitoring(s) {
			continue
		}
		more = true
		s.resetRetransmitBackoff()
		if s.state.inRotation() {
			continue
		}
		if reference == nil || reference.machine.duration(now) > 2*probeInterval {
			// There is no better server, or this node may be cut off: silence means nothing now.
			s.removedAt, s.machine, s.process = now, silence{}, silence{}
			continue
		}
		b.recordTrafficAsResponse(s)
		if s.lastProbe.Before(s.removedAt) {
			likely, surely := s.silentSince(clock, b.clock(s.removedAt), b.clock(s.lastResponseTime()))
			s.machine.recordRequest(b.clockToTime(likely)) // after a short outage the server answers the first probe
			s.process.recordRequest(b.clockToTime(surely))
		}
		if s.state.draining() {
			s.machine.recordResponse(now) // it answers the health checks
			s.process.recordResponse(now)
		}
		d := s.chooseClosePolicy(now, reference.lastResponseTime(), b.cfg.serverDrainTimeout)
		closing := make(map[link]int64)
		for l := range s.links {
			spoken := l.Traffic().LastActivity.Load()
			if d.all || len(closing) < d.limit && l.Traffic().IsIdle(clock, d.minIdle) {
				closing[l] = spoken
			}
		}
		if len(closing) > 0 {
			batches = append(batches, closeBatch{d, s.addr, closing})
		}
		s.probeIfDue(now, startProbe)
		wait = min(wait, s.untilNextDeadline(now))
	}
	if more && reference != nil {
		reference.probeIfDue(now, startProbe)
	}
	b.mu.Unlock()
	for _, p := range batches {
		b.closeConnections(p)
	}
	if more {
		next = now.Add(wait)
	}
	return next
}

// needsMonitoring reports whether a server has connections although it left the set or all servers look down. Called
// with mu held.
func (b *Balancer) needsMonitoring(s *server) bool {
	return len(s.links) > 0 && (!s.state.inRotation() || b.set.Isolated())
}

// resetRetransmitBackoff undoes TCP's backoff on connections with a request in flight, so they resume when the network
// does. Called with Balancer.mu held.
func (s *server) resetRetransmitBackoff() {
	for l := range s.links {
		if l.Traffic().AwaitingResponse.Load() {
			l.ResetRetransmitBackoff()
		}
	}
}

// closeBatch is a closePolicy with the links that it selected, and when each was last used.
type closeBatch struct {
	closePolicy
	server netip.AddrPort
	links  map[link]int64
}

func (b *Balancer) closeConnections(p closeBatch) {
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
	minDetectionTime = 800 * time.Millisecond
	maxDetectionTime = 3 * time.Second
	// A missing answer may only be slow, and the server may have run until its next check, healthCheckInterval later.
	// That is not assumed when manyMissed answers are missing at once.
	healthCheckInterval = time.Second
	manyMissed          = 3
)

// silentSince estimates since when a server that was removed at left, and last responded at heard, has been silent.
// Times are as in stream.Traffic. A request from before heard does not count: that answer is only slow.
func (s *server) silentSince(now, left, heard int64) (likely, surely int64) {
	found := left - int64(minDetectionTime)
	if found <= heard {
		found = now // removed for another reason, or only just; the probes will tell
	}
	missed := []int64{found}
	for l := range s.links {
		if asked, ok := l.Traffic().OverdueRequest(now); ok && asked > max(heard, left-int64(maxDetectionTime)) {
			missed = append(missed, asked)
		}
	}
	slices.Sort(missed)
	surely = min(found, missed[0]+int64(healthCheckInterval))
	if len(missed) >= manyMissed {
		surely = min(surely, missed[manyMissed-1])
	}
	return missed[0], surely
}

// chooseClosePolicy picks which connections of a removed server to close, by its silence and another's last response.
func (s *server) chooseClosePolicy(now, otherHeard time.Time, drainTimeout time.Duration) closePolicy {
	silent := !s.probingSince.IsZero() && s.untilProbesOverdue(now) <= 0 && now.Sub(otherHeard) < referenceMaxAge
	some := len(s.links)/drainBatches + 1
	quiet := idleThreshold
	if now.Sub(s.removedAt) >= shortIdleAfter {
		quiet = shortIdleThreshold
	}
	switch {
	case now.Sub(s.removedAt) >= drainTimeout:
		return closePolicy{all: true, reason: "drain timeout expired"}
	case silent && s.machine.duration(now) >= unresponsiveTimeout:
		return closePolicy{all: true, reason: "server's machine is unresponsive"}
	case silent && s.process.duration(now) >= hungTimeout:
		return closePolicy{all: true, reason: "server is hung"}
	case silent && s.process.duration(now) >= unresponsiveTimeout:
		return closePolicy{minIdle: shortIdleThreshold, limit: len(s.links), reason: "idle, and server is hung"}
	case s.state.draining() || s.state.hasRefusedProbe() && now.Sub(s.removedAt) >= refusalGrace || now.Sub(s.removedAt) >= removalGrace:
		return closePolicy{minIdle: quiet, limit: some, reason: "idle, and server is out of rotation"}
	default:
		return closePolicy{}
	}
}

// untilProbesOverdue returns how much longer the probes may go unanswered. The first probe may be lost, unless it is
// known to have connected.
func (s *server) untilProbesOverdue(now time.Time) time.Duration {
	if s.tlsProbePending {
		return s.probingSince.Add(probeInterval).Sub(now)
	}
	return s.probingSince.Add(2 * probeInterval).Sub(now)
}

// untilNextDeadline returns the time until the server's silence reaches a limit, or until the next tick if that is
// sooner. Clients are waiting, so limits are not rounded up to a tick.
func (s *server) untilNextDeadline(now time.Time) time.Duration {
	wait := drainTick
	for _, left := range []time.Duration{unresponsiveTimeout - s.machine.duration(now), hungTimeout - s.process.duration(now), s.untilProbesOverdue(now)} {
		if left > 0 {
			wait = min(wait, left)
		}
	}
	return wait
}

// referenceServer returns the working backend that responded most recently, or nil. A removed server is drained only
// while there is a better one. Called with mu held.
func (b *Balancer) referenceServer() (best *server) {
	for _, s := range b.backends {
		if b.set.Isolated() || !s.isKnownToWork() || b.listenAddrs[s.addr] {
			continue
		}
		b.recordTrafficAsResponse(s)
		if best == nil || s.lastResponseTime().After(best.lastResponseTime()) {
			best = s
		}
	}
	return best
}

// isKnownToWork reports whether the health checks or, where there are none, a client found that the server works.
func (s *server) isKnownToWork() bool {
	return s.state == stateHealthy || s.kind.unchecked && !s.process.heard.IsZero() && !s.failing
}

func (s *server) lastResponseTime() time.Time {
	if s.process.heard.After(s.machine.heard) {
		return s.process.heard
	}
	return s.machine.heard
}

// recordTrafficAsResponse counts the latest data on the server's connections as a response. Called with mu held.
func (b *Balancer) recordTrafficAsResponse(s *server) {
	latest := int64(0)
	for l := range s.links {
		latest = max(latest, l.Traffic().LastFromServer.Load())
	}
	if latest > 0 {
		s.machine.recordResponse(b.clockToTime(latest))
		s.process.recordResponse(b.clockToTime(latest))
	}
}

// probeIfDue probes the server once after its removal, and then whenever it has been silent for a while. Called with
// Balancer.mu held.
func (s *server) probeIfDue(now time.Time, startProbe func(s *server)) {
	patience, heard := probeAfterSilence, s.process.heard
	if s.state.inRotation() {
		patience, heard = referenceMaxAge/2, s.lastResponseTime()
	}
	asked := s.state.inRotation() || !s.lastProbe.Before(s.removedAt)
	switch {
	case asked && now.Sub(heard) < patience:
		s.probingSince = time.Time{}
		return
	case now.Sub(s.lastProbe) < probeInterval:
		return
	}
	if s.probingSince.IsZero() {
		s.probingSince = now
	}
	s.lastProbe = now
	s.machine.recordRequest(now)
	if !s.state.inRotation() && !s.tlsProbePending {
		s.process.recordRequest(now)
	}
	startProbe(s)
}
