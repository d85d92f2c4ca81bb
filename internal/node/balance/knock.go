package balance

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/muster-dev/muster/internal/node/dialfault"
)

// silence is how long a server, or its machine, has left questions without any reaction. A question is a dial, or a TLS
// hello; a reaction is whatever comes back, on any connection.
type silence struct {
	heard   time.Time // the last reaction
	since   time.Time // when the first question after it was asked; zero if there is none
	latest  time.Time // when the last was
	excused time.Time // until when it does not count, since this node may have been cut off
}

// staleAfter is when a question that had no reaction is forgotten unless another follows: it may have been lost alone.
const staleAfter = 5 * time.Second

func (s *silence) asked(at time.Time) {
	if at.Before(s.heard) {
		return
	}
	if s.since.IsZero() || at.Before(s.since) || at.Sub(s.latest) > staleAfter {
		s.since = at
	}
	if at.After(s.latest) {
		s.latest = at
	}
}

func (s *silence) reacted(at time.Time) {
	if at.After(s.heard) {
		s.heard = at
	}
	if !s.since.After(at) {
		s.since = time.Time{}
	}
}

// lasts returns for how long questions have had no reaction.
func (s *silence) lasts(now time.Time) time.Duration {
	if s.since.IsZero() {
		return 0
	}
	return min(now.Sub(s.since), now.Sub(s.excused))
}

// excuse has the time in which all servers looked down, from then until now, not count against this one. If its machine
// reacted meanwhile, the network was there, and the silence of its program stands.
func (s *server) excuse(from, now time.Time) {
	s.machine.excused = now
	if !s.machine.heard.After(from) {
		s.process.excused = now
	}
}

const (
	// knockEvery is the time between two knocks at a server that does not react.
	knockEvery = 150 * time.Millisecond
	// knockTimeout bounds a connection attempt; the next ones do not wait for it.
	knockTimeout = time.Second
	// greetTimeout bounds the wait for the answer to a hello: longer than a server may take that is not given up yet.
	greetTimeout = hungFor + time.Second
)

// knock finds out whether a server that has left the set reacts to anything. It connects and waits for an answer to a TLS
// hello, for the kernel accepts connections also for a program that is stuck. One knock at a time does the latter: the first
// that gets through, since one that was lost in a gap of the network would make the program seem silent long after.
func (b *Balancer) knock(ctx context.Context, s *server) {
	began := time.Now()
	conn, err := b.dial(ctx, began.Add(knockTimeout), s.addr)
	if err != nil {
		b.learn(s, began, false, dialfault.Of(err))
		if dialfault.Of(err) == dialfault.Answer {
			b.turnedAway(s)
		}
		return
	}
	defer conn.Close()
	b.mu.Lock()
	s.machine.reacted(time.Now())
	greet := !s.greeting && !s.state.inRotation()
	s.greeting = s.greeting || greet
	b.mu.Unlock()
	if !greet {
		return
	}
	defer b.greeted(s)
	if b.cfg.helloTimeout < 0 {
		b.learn(s, began, true, dialfault.Answer) // it is not said to speak TLS
		return
	}
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	// Who answers does not matter, only that somebody does: nothing else is ever said on this connection.
	greeting := tls.Client(hearing{conn, func() { b.learn(s, began, true, dialfault.Answer) }}, &tls.Config{InsecureSkipVerify: true})
	defer func() { _ = greeting.Close() }() // in order, so that the server has nothing to complain about
	if err := greeting.HandshakeContext(ctx); err != nil && ctx.Err() == nil && dialfault.Of(err) == dialfault.Answer {
		b.learn(s, began, true, dialfault.Answer) // it hung up
		b.turnedAway(s)
	}
}

// hearing is a connection that says when something has come.
type hearing struct {
	net.Conn
	heard func()
}

func (h hearing) Read(b []byte) (int, error) {
	n, err := h.Conn.Read(b)
	if n > 0 {
		h.heard()
	}
	return n, err
}

func (b *Balancer) greeted(s *server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.greeting = false
}

func (b *Balancer) turnedAway(s *server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.transition(stateRefusing, time.Now())
}

// learn notes what a question showed that was asked then, and whether a connection came about.
func (b *Balancer) learn(s *server, asked time.Time, connected bool, shows dialfault.Meaning) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.learnLocked(s, asked, connected, shows)
}

// learnLocked is learn for callers that hold mu.
func (b *Balancer) learnLocked(s *server, asked time.Time, connected bool, shows dialfault.Meaning) {
	now := time.Now()
	switch {
	case shows != dialfault.Silence:
		s.machine.reacted(now)
	case connected:
		s.machine.reacted(asked)
	default:
		s.machine.asked(asked)
	}
	// If this node could not even ask, it knows nothing, and the time begins anew.
	if shows != dialfault.Silence {
		s.process.reacted(now)
	} else {
		s.process.asked(asked)
	}
}

// dialed records that a server was reached, whether it answered a hello, and how long
// that took.
func (b *Balancer) dialed(s *server, took time.Duration, answered bool) {
	b.mu.Lock()
	was := s.failing
	s.failing = false
	now := time.Now()
	s.machine.reacted(now)
	if answered {
		s.answered = now
	}
	if answered || b.cfg.helloTimeout < 0 {
		s.process.reacted(now)
	}
	b.dialTime += (took - b.dialTime) / 8
	b.mu.Unlock()
	if was {
		b.cfg.Logger.Info("server reachability", "server", s.addr, "from", "suspect", "to", "reachable")
	}
}

// dialFailed records that an attempt failed, which is a reason to look at the server unless this node lacked something.
func (b *Balancer) dialFailed(a attempt, err error) {
	if a.shows == dialfault.Nothing {
		b.cfg.Logger.Debug("cannot dial", "server", a.server.addr, "reason", err)
		return
	}
	s := a.server
	b.mu.Lock()
	b.learnLocked(s, a.began, a.connected, a.shows)
	was := s.failing
	s.failing = true
	s.failures++
	s.lastError, s.lastErrorAt = err.Error(), time.Now()
	b.failures++
	b.mu.Unlock()
	if !was {
		b.cfg.Logger.Warn("server reachability", "server", s.addr, "from", "reachable", "to", "suspect", "reason", err)
	}
	if b.cfg.OnDialFailure != nil {
		b.cfg.OnDialFailure(s.addr, err)
	}
}
