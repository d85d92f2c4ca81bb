package balance

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/muster-dev/muster/internal/node/dialfault"
)

// silence tracks how long a server process, or its machine, has not responded. A request is a dial or a TLS hello; a
// response is anything that comes back, on any connection.
type silence struct {
	heard   time.Time // the last response
	since   time.Time // the first request after that response; zero if there is none
	latest  time.Time // the last request
	excused time.Time // earlier silence does not count, since this node may have been cut off
}

// staleAfter is when an unanswered request is forgotten unless another follows: it may have been a single lost packet.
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

// duration returns how long requests have gone unanswered.
func (s *silence) lasts(now time.Time) time.Duration {
	if s.since.IsZero() {
		return 0
	}
	return min(now.Sub(s.since), now.Sub(s.excused))
}

// ignoreLocalOutage discounts the period in which all servers looked down, since this node's network was the likely
// cause. If the server's machine responded meanwhile, the network worked, and the silence of its process still counts.
func (s *server) excuse(from, now time.Time) {
	s.machine.excused = now
	if !s.machine.heard.After(from) {
		s.process.excused = now
	}
}

const (
	// probeInterval is the time between two probes of a server that does not respond.
	knockEvery = 150 * time.Millisecond
	// tcpProbeTimeout bounds a connection attempt; later probes do not wait for it.
	knockTimeout = time.Second
	// tlsProbeTimeout bounds the wait for the answer to a hello. It outlasts hungTimeout.
	greetTimeout = hungFor + time.Second
)

// probe checks whether a server responds. It connects and, for a removed server, waits for an answer to a TLS hello,
// because the kernel also accepts connections for a hung process. Only one probe at a time sends a hello: the first
// that connects, since a probe lost in a network outage would make the process seem silent long afterward.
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
		b.learn(s, began, true, dialfault.Answer) // the server is not expected to speak TLS
		return
	}
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	// The server's identity does not matter: nothing else is sent on this connection.
	greeting := tls.Client(hearing{conn, func() { b.learn(s, began, true, dialfault.Answer) }}, &tls.Config{InsecureSkipVerify: true})
	defer func() { _ = greeting.Close() }() // an orderly close, so that the server logs no error
	if err := greeting.HandshakeContext(ctx); err != nil && ctx.Err() == nil && dialfault.Of(err) == dialfault.Answer {
		b.learn(s, began, true, dialfault.Answer) // it hung up
		b.turnedAway(s)
	}
}

// readNotifier is a connection that calls onRead when data arrives.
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

// recordResult updates the server's silence timers with the result of a dial or hello that began at asked.
func (b *Balancer) learn(s *server, asked time.Time, connected bool, shows dialfault.Meaning) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.learnLocked(s, asked, connected, shows)
}

// recordResultLocked is recordResult for callers that hold mu.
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
	// If this node could not even send the request, nothing is known, and the timer restarts.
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

// recordDialFailure marks the attempt's server as suspect and calls OnDialFailure, unless the cause was local to this
// node.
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
