package balance

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/node/balance/eventloop"
	"github.com/muster-dev/muster/internal/node/balance/stream"
)

type (
	loop   = eventloop.Loop
	kernel = eventloop.Kernel
)

// newLoops takes over a listener and returns the event loops that will serve it, or none if the test hooks or the
// listener's type require goroutines. Connections that the loops hand off run in goroutines started by spawn; their
// searches end with the context dials.
func (b *Balancer) newLoops(dials context.Context, ln net.Listener, f *frontend, spawn func(func())) ([]*loop, error) {
	if _, tcp := ln.(*net.TCPListener); b.cfg.kernel == nil && (!tcp || b.cfg.dial != nil || b.cfg.helloTimeout < 0) {
		return nil, nil
	}
	loops, err := eventloop.New(ln.(eventloop.Listener), &loopHandler{b, f, dials, spawn}, eventloop.Config{
		HelloTimeout:   b.cfg.helloTimeout,
		StaggerDelay:   b.cfg.staggerDelay,
		RetryPause:     retryPause,
		ConnectTimeout: b.cfg.connectTimeout,
		Epoch:          b.epoch,
		Logger:         b.cfg.Logger,
		Kernel:         b.cfg.kernel,
	})
	if err == nil {
		ln.Close() // left open, it would wake the runtime's poller for each client as well
	}
	return loops, err
}

// loopHandler implements eventloop.Handler for the loops of one listener.
type loopHandler struct {
	b        *Balancer
	frontend *frontend
	dials    context.Context
	spawn    func(func())
}

// Addr implements eventloop.Server.
func (s *server) Addr() netip.AddrPort { return s.addr }

// Pick returns the server to dial for a client. If there is none, true means that the client must wait out an outage.
func (h *loopHandler) Pick(now time.Time) (eventloop.Server, bool) {
	s, wait := h.b.pickServer(now)
	if s == nil {
		return nil, wait
	}
	return s, false
}

// InOutage reports whether no server is reachable, so that new clients have to wait.
func (h *loopHandler) InOutage() bool { return h.b.inOutage() }

func (h *loopHandler) AbandonDial(s eventloop.Server) {
	h.b.finishAttempt(attempt{server: s.(*server)})
}

// Join records a successful dial and registers the connection l with s. It returns false if s was removed meanwhile.
func (h *loopHandler) Join(s eventloop.Server, l link, dialBegan time.Time) bool {
	a := h.b.finishAttempt(attempt{server: s.(*server), began: dialBegan})
	h.b.recordDialSuccess(a.server, a.took, true)
	return h.b.addConnection(a.server, l, h.frontend)
}

// Closing reports whether the listener is shutting down, so that new connections must be closed at once.
func (h *loopHandler) Closing() bool { return h.frontend.closing.Load() }

// Release unregisters a client's connection l from s, just before the event loop closes it.
func (h *loopHandler) Release(s eventloop.Server, l link) { h.b.removeConnection(s.(*server), l) }

// Search finds a server for a client and serves it, in a new goroutine. d is the event loop's dial to continue, or nil.
func (h *loopHandler) Search(client net.Conn, opening stream.Opening, d *eventloop.Dial) {
	c := pendingClient{frontend: h.frontend, conn: client, opening: opening}
	if d != nil {
		c.started = &startedDial{server: d.Server.(*server), since: d.Began, finish: func(ctx context.Context, deadline time.Time) attempt {
			return h.b.finishAttempt(finishDial(ctx, deadline, d, opening.Hello))
		}}
	}
	h.spawn(func() { h.b.serve(h.dials, c) })
}

// finishDial completes a dial that an event loop started.
func finishDial(ctx context.Context, deadline time.Time, d *eventloop.Dial, hello []byte) attempt {
	a := attempt{server: d.Server.(*server), began: d.Began}
	a.conn, a.err = d.Finish(ctx, deadline)
	a.connected = a.err == nil
	switch {
	case !a.connected:
	case d.Alert != nil:
		a.answer, a.alert = d.Alert, true
	case d.HelloSent:
		a.exchangeHello(ctx, deadline, nil)
	default:
		a.exchangeHello(ctx, deadline, hello)
	}
	return a
}

// Relay takes the connection l over from an event loop, copies its data in goroutines, and returns l's replacement.
func (h *loopHandler) Relay(s eventloop.Server, l link, j eventloop.Joined) link {
	r := &relay{frontend: h.frontend, client: j.Client, server: j.Server, toServer: j.ToServer, toClient: j.ToClient, traffic: l.Traffic()}
	h.b.replaceConnection(s.(*server), l, r)
	h.spawn(func() { h.b.runRelay(s.(*server), r) })
	return r
}

func (h *loopHandler) CountAccepted()                        { h.b.accepted.Add(1) }
func (h *loopHandler) CountFailed()                          { h.b.failed.Add(1) }
func (h *loopHandler) CountIn(s eventloop.Server, n uint64)  { s.(*server).bytesIn.Add(n) }
func (h *loopHandler) CountOut(s eventloop.Server, n uint64) { s.(*server).bytesOut.Add(n) }
