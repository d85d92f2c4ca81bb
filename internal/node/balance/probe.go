package balance

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/muster-dev/muster/internal/node/dialerr"
)

// silence tracks how long a server process, or its machine, has not responded. A request is a dial or a TLS hello; a
// response is anything that comes back, on any connection.
type silence struct {
	heard        time.Time // the last response
	since        time.Time // the first request after that response; zero if there is none
	latest       time.Time // the last request
	ignoredUntil time.Time // earlier silence does not count, since this node may have been cut off
}

// staleAfter is when an unanswered request is forgotten unless another follows: it may have been a single lost packet.
const staleAfter = 5 * time.Second

// recordRequest notes a dial or TLS hello to the server; the first unanswered one starts the period of silence.
func (s *silence) recordRequest(at time.Time) {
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

func (s *silence) recordResponse(at time.Time) {
	if at.After(s.heard) {
		s.heard = at
	}
	if !s.since.After(at) {
		s.since = time.Time{}
	}
}

// duration returns how long requests have gone unanswered.
func (s *silence) duration(now time.Time) time.Duration {
	if s.since.IsZero() {
		return 0
	}
	return min(now.Sub(s.since), now.Sub(s.ignoredUntil))
}

// ignoreLocalOutage discounts the period in which all servers looked down, since this node's network was the likely
// cause. If the server's machine responded meanwhile, the network worked, and the silence of its process still counts.
func (s *server) ignoreLocalOutage(from, now time.Time) {
	s.machine.ignoredUntil = now
	if !s.machine.heard.After(from) {
		s.process.ignoredUntil = now
	}
}

const (
	// probeInterval is the time between two probes of a server that does not respond.
	probeInterval = 150 * time.Millisecond
	// tcpProbeTimeout bounds a connection attempt; later probes do not wait for it.
	tcpProbeTimeout = time.Second
	// tlsProbeTimeout bounds the wait for the answer to a hello. It outlasts hungTimeout.
	tlsProbeTimeout = hungTimeout + time.Second
)

// probe checks whether a server responds. It connects and, for a removed server, waits for an answer to a TLS hello,
// because the kernel also accepts connections for a hung process. Only one probe at a time sends a hello: the first
// that connects, since a probe lost in a network outage would make the process seem silent long afterward.
func (b *Balancer) probe(ctx context.Context, s *server) {
	began := time.Now()
	conn, err := b.dial(ctx, began.Add(tcpProbeTimeout), s.addr)
	if err != nil {
		b.recordResult(s, began, false, dialerr.Classify(err))
		if dialerr.Classify(err) == dialerr.Answer {
			b.recordRefusedProbe(s)
		}
		return
	}
	defer conn.Close()
	b.mu.Lock()
	s.machine.recordResponse(time.Now())
	sendHello := !s.tlsProbePending && !s.state.inRotation()
	s.tlsProbePending = s.tlsProbePending || sendHello
	b.mu.Unlock()
	if !sendHello {
		return
	}
	defer b.clearPendingTLSProbe(s)
	if b.cfg.helloTimeout < 0 {
		b.recordResult(s, began, true, dialerr.Answer) // the server is not expected to speak TLS
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tlsProbeTimeout)
	defer cancel()
	// The server's identity does not matter: nothing else is sent on this connection.
	tlsConn := tls.Client(readNotifier{conn, func() { b.recordResult(s, began, true, dialerr.Answer) }}, &tls.Config{InsecureSkipVerify: true})
	defer func() { _ = tlsConn.Close() }() // an orderly close, so that the server logs no error
	if err := tlsConn.HandshakeContext(ctx); err != nil && ctx.Err() == nil && dialerr.Classify(err) == dialerr.Answer {
		b.recordResult(s, began, true, dialerr.Answer) // it hung up
		b.recordRefusedProbe(s)
	}
}

// readNotifier is a connection that calls onRead when data arrives.
type readNotifier struct {
	net.Conn
	onRead func()
}

func (h readNotifier) Read(b []byte) (int, error) {
	n, err := h.Conn.Read(b)
	if n > 0 {
		h.onRead()
	}
	return n, err
}

func (b *Balancer) clearPendingTLSProbe(s *server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.tlsProbePending = false
}

func (b *Balancer) recordRefusedProbe(s *server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.transition(stateRefusing, time.Now())
}

// recordResult updates the server's silence timers with the result of a dial or hello that began at asked.
func (b *Balancer) recordResult(s *server, asked time.Time, connected bool, meaning dialerr.Meaning) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.recordResultLocked(s, asked, connected, meaning)
}

// recordResultLocked is recordResult for callers that hold mu.
func (b *Balancer) recordResultLocked(s *server, asked time.Time, connected bool, meaning dialerr.Meaning) {
	now := time.Now()
	switch {
	case meaning != dialerr.Silence:
		s.machine.recordResponse(now)
	case connected:
		s.machine.recordResponse(asked)
	default:
		s.machine.recordRequest(asked)
	}
	// If this node could not even send the request, nothing is known, and the timer restarts.
	if meaning != dialerr.Silence {
		s.process.recordResponse(now)
	} else {
		s.process.recordRequest(asked)
	}
}

// recordDialSuccess records that a server was reached, whether it answered a hello, and how long
// that took.
func (b *Balancer) recordDialSuccess(s *server, took time.Duration, answered bool) {
	b.mu.Lock()
	was := s.failing
	s.failing = false
	now := time.Now()
	s.machine.recordResponse(now)
	if answered {
		s.answered = now
	}
	if answered || b.cfg.helloTimeout < 0 {
		s.process.recordResponse(now)
	}
	b.dialTime += (took - b.dialTime) / 8
	b.mu.Unlock()
	if was {
		b.cfg.Logger.Info("server reachability", "server", s.addr, "from", "suspect", "to", "reachable")
	}
}

// recordDialFailure marks the attempt's server as suspect and calls OnDialFailure, unless the cause was local to this
// node.
func (b *Balancer) recordDialFailure(a attempt, err error) {
	if a.meaning == dialerr.LocalFailure {
		b.cfg.Logger.Debug("cannot dial", "server", a.server.addr, "reason", err)
		return
	}
	s := a.server
	b.mu.Lock()
	b.recordResultLocked(s, a.began, a.connected, a.meaning)
	was := s.failing
	s.failing = true
	s.failures++
	s.lastErrorAt = time.Now()
	b.failures++
	b.mu.Unlock()
	if !was {
		b.cfg.Logger.Warn("server reachability", "server", s.addr, "from", "reachable", "to", "suspect", "reason", err)
	}
	if b.cfg.OnDialFailure != nil {
		b.cfg.OnDialFailure(s.addr, err)
	}
}
