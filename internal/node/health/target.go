package health

import (
	"context"
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/timing"
)

// recheckDelay is the least time between the starts of two probes of one server, if the first was inconclusive or a
// failed connection was reported.
const recheckDelay = 150 * time.Millisecond

// target checks one server. Fields belong to the goroutine of run unless their comments say otherwise.
type target struct {
	addr        netip.AddrPort
	reported    chan struct{} // capacity 1: a failed connection was reported and not checked yet
	due         chan struct{} // capacity 1: a check is due
	skipped     int           // ticks since its last check; guarded by Checker.mu
	unreachable bool          // is down because nothing came back from its machine; guarded by Checker.mu

	tracker     healthTracker
	keptConn    *probeConn
	olderConn   *probeConn // was kept until a failed connection was reported
	silentSince time.Time  // start of the first probe without any response; zero if the last had one
}

// newTarget returns the state of a server that is down after fall failed checks in a row.
func newTarget(addr netip.AddrPort, fall int) *target {
	return &target{
		addr:     addr,
		reported: make(chan struct{}, 1),
		due:      make(chan struct{}, 1),
		tracker:  healthTracker{fall: fall},
	}
}

// run checks the server until ctx ends and publishes every verdict to c.
func (t *target) run(ctx context.Context, c *Checker) {
	defer t.closeKept()
	defer t.closeRetiredConn()
	for {
		select {
		case <-t.reported:
			t.retireConn()
		default:
		}
		began, networkVerified := time.Now(), c.otherRespondedSince(t, t.silentSince)
		o, keptConn, rtt := c.prober.probe(ctx, t.addr, t.keptConn, t.tracker.probeTimeout(t.keptConn != nil, c.cfg.Timeout))
		t.keptConn = keptConn
		if ctx.Err() != nil {
			return
		}
		if o.noConn && c.hasAnsweredClients(t, began) {
			// The server is busy: it has answered other clients meanwhile.
			t.silentSince = time.Time{}
			c.recordResponse(t)
			_ = timing.Sleep(ctx, recheckDelay)
			continue
		}
		if o.kind == localFailure {
			c.cfg.Logger.Debug("cannot check", "server", t.addr, "reason", o.reason)
			t.waitDue(ctx)
			_ = timing.Sleep(ctx, recheckDelay-time.Since(began))
			continue
		}
		t.trackSilence(o, began, c)
		switch t.tracker.observe(o) {
		case stepReconnect:
			t.closeKept()
		case stepRetry:
			c.probeOthers(t)
			_ = timing.Sleep(ctx, recheckDelay-time.Since(began))
			if !t.silentSince.IsZero() {
				c.awaitOtherResponse(ctx, t)
			}
		case stepPublish:
			v := verdict{t.tracker.health, t.tracker.reason, rtt, t.silentSince, o.unreachable, networkVerified}
			if v.health == endpoint.Up {
				t.closeRetiredConn()
			} else if o.timedOut && !o.unreachable && t.answersOnOldConn(ctx, c) {
				v = verdict{health: endpoint.Draining, reason: "responds only on existing connections; " + v.reason}
			}
			c.publishVerdict(t, v)
			if t.waitDue(ctx) {
				_ = timing.Sleep(ctx, recheckDelay-time.Since(began))
			}
		}
	}
}

// trackSilence records since when the server's probes time out. A refusal is a response: packets got there and back.
func (t *target) trackSilence(o outcome, began time.Time, c *Checker) {
	switch {
	case !o.timedOut:
		t.silentSince = time.Time{}
		c.recordResponse(t)
	case t.silentSince.IsZero():
		t.silentSince = began
	}
}

// closeKept closes the connection that is kept open between probes, so that the next probe opens a new one.
func (t *target) closeKept() {
	if t.keptConn != nil {
		t.keptConn.close()
		t.keptConn = nil
	}
}

// retireConn makes the next probe open a new connection, and keeps the old one for answersOnOldConn.
func (t *target) retireConn() {
	if t.keptConn != nil {
		t.closeRetiredConn()
		t.olderConn, t.keptConn = t.keptConn, nil
	}
}

// closeRetiredConn closes the earlier probe connection that retireConn has kept open, if there is one.
func (t *target) closeRetiredConn() {
	if t.olderConn != nil {
		t.olderConn.close()
		t.olderConn = nil
	}
}

// answersOnOldConn reports whether a server that is silent on new connections answers on an older one. Then it is not
// hung, but too busy to accept, or shutting down.
func (t *target) answersOnOldConn(ctx context.Context, c *Checker) bool {
	if t.olderConn == nil {
		return false
	}
	var o outcome
	o, t.olderConn, _ = c.prober.probe(ctx, t.addr, t.olderConn, c.cfg.Timeout*2/5)
	return o.kind == answered || o.kind == notReady
}

// waitDue waits until a check is due or ctx ends. It returns early, with true and the kept connection closed, when a
// failed connection is reported, unless the server is down already: every client that tries it causes a report, and a
// server that is struggling to come back must not be checked more often for that.
func (t *target) waitDue(ctx context.Context) (reported bool) {
	reports := t.reported
	if t.tracker.health == endpoint.Down {
		reports = nil
	}
	select {
	case <-ctx.Done():
	case <-t.due:
	case <-reports:
		t.retireConn()
		return true
	}
	return false
}
