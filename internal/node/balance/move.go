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
	// moveParts is in how many parts a server's quiet connections are closed: all at once would send all its clients to
	// the others in one moment.
	moveParts = 50
	// blip is for how long the connections of a server that refuses new ones are left alone: it may be back in a moment.
	blip = 2 * time.Second
	// recess is the same for one that neither refuses nor drains. After a second without network it takes several until
	// the checks here, and those of whoever names the server, have all seen it again.
	recess = 10 * time.Second
	// A connection is quiet after quietFor; once others have had their turn for patientFor, after briefly.
	quietFor   = time.Second
	patientFor = 3 * time.Second
	briefly    = 300 * time.Millisecond

	// lostFor is for how long a machine may leave packets without any reaction before all connections to it are closed.
	// TCP survives shorter gaps, such as a cable that is plugged in again.
	lostFor = 2 * time.Second
	// hungFor is the same for a program whose machine does react. Requests that were sent to it may yet be answered: a
	// machine that is moved or saved stops for up to three seconds.
	hungFor = 3100 * time.Millisecond
	// provenFor is how recently another server must have been heard: otherwise the fault may be on this node.
	provenFor = 500 * time.Millisecond
	// idleFor is how long a server's connections may say nothing before it is knocked at.
	idleFor = time.Second
)

// move looks after the connections of servers in doubt, until ctx ends: those of servers that left the set are closed as
// soon as nobody misses them, and all are ready to go on when a gap in the network ends.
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
				notify.Send(b.moving) // another listener goes on with it
				return
			case <-b.moving:
			case <-time.After(time.Until(next)):
			}
		}
	}
}

// departure is which connections of a server end now.
type departure struct {
	all    bool          // also those with a request under way
	quiet  time.Duration // how long others must have been
	most   int           // how many others
	reason string
}

// moveSome closes what is due, has servers knocked at, and returns when to look again: never, if no server in doubt has
// connections.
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
			// There is nothing better, or this node may be cut off: what is silent now proves nothing.
			s.left, s.machine, s.process = now, silence{}, silence{}
			continue
		}
		b.listen(s)
		if s.knocked.Before(s.left) {
			likely, surely := s.silentSince(clock, b.clock(s.left), b.clock(s.lastHeard()))
			s.machine.asked(b.moment(likely)) // one that was only away is back for the first knock
			s.process.asked(b.moment(surely))
		}
		if s.state.draining() {
			s.machine.reacted(now) // the health checks hear it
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

// inDoubt reports whether a server has connections though it has left the set, or though all look down. Called with mu held.
func (b *Balancer) inDoubt(s *server) bool {
	return len(s.links) > 0 && (!s.state.inRotation() || b.set.Isolated())
}

// hasten hastens the links whose clients wait. Called with Balancer.mu held.
func (s *server) hasten() {
	for l := range s.links {
		if l.Traffic().Waits.Load() {
			l.ResetRetransmitBackoff()
		}
	}
}

// parting is a departure with the links that it closes, and when each was last used.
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
	// The health checks take at least foundAfter and at most foundWithin to find that a server is silent.
	foundAfter  = 800 * time.Millisecond
	foundWithin = 3 * time.Second
	// An answer that is missed may only have been slow, and the server have run on until its next check, checkedWithin
	// later. That is not believed of manyMissed at once.
	checkedWithin = time.Second
	manyMissed    = 3
)

// silentSince works out since when a server has been silent that has just left, if it is. All times are as in stream.Traffic.
// A question from before it was last heard does not count: that answer is only slow.
func (s *server) silentSince(now, left, heard int64) (likely, surely int64) {
	found := left - int64(foundAfter)
	if found <= heard {
		found = now // it left for another reason, or only just; the knocks will tell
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

// departure decides by how long a server that left the set has been silent, and when another was last heard.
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

// untilKnocksCount returns how long the knocks still have for an answer. The first may be lost, unless it is known to have come through.
func (s *server) untilKnocksCount(now time.Time) time.Duration {
	if s.greeting {
		return s.knocking.Add(knockEvery).Sub(now)
	}
	return s.knocking.Add(2 * knockEvery).Sub(now)
}

// untilGivenUp returns when the server's silence reaches a limit, if that is before the next tick: clients wait for it.
func (s *server) untilGivenUp(now time.Time) time.Duration {
	wait := moveTick
	for _, left := range []time.Duration{lostFor - s.machine.lasts(now), hungFor - s.process.lasts(now), s.untilKnocksCount(now)} {
		if left > 0 {
			wait = min(wait, left)
		}
	}
	return wait
}

// witness returns the member that was heard last among those that are proven to work, or nil: what serves now must be
// better than what left. Called with mu held.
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

// proven reports whether the health checks or, where there are none, a client found that the server works.
func (s *server) proven() bool {
	return s.state == stateHealthy || s.kind.unchecked && !s.process.heard.IsZero() && !s.failing
}

func (s *server) lastHeard() time.Time {
	if s.process.heard.After(s.machine.heard) {
		return s.process.heard
	}
	return s.machine.heard
}

// listen notes when the server last said something over its links. Called with mu held.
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

// knock has the server knocked at when it has left, and then whenever it has said nothing for a while. Called with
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
