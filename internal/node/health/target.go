package health

import (
	"context"
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
)

// recheckDelay is the least time between the starts of two probes of one server, if the first was inconclusive or a
// failed connection was reported.
const recheckDelay = 150 * time.Millisecond

// target checks one server. Fields belong to the goroutine of run unless their comments say otherwise.
type target struct {
	addr     netip.AddrPort
	reported chan struct{} // capacity 1: a failed connection was reported and not checked yet
	due      chan struct{} // capacity 1: a check is due
	skipped  int           // ticks since its last check; guarded by Checker.mu
	lost     bool          // is down because nothing came back from its machine; guarded by Checker.mu

	judge       judge
	keptConn    *link
	olderConn   *link     // was kept until a failed connection was reported
	silentSince time.Time // start of the first probe without any response; zero if the last had one
}

func newTarget(addr netip.AddrPort, fall, rise int) *target {
	return &target{
		addr:     addr,
		reported: make(chan struct{}, 1),
		due:      make(chan struct{}, 1),
		judge:    judge{fall: fall, rise: rise},
	}
}

// run checks the server until ctx ends and publishes every verdict to c.
func (t *target) run(ctx context.Context, c *Checker) {
	defer t.closeKept()
	defer t.closeOlder()
	for {
		select {
		case <-t.reported:
			t.setAside()
		default:
		}
		began, witnessed := time.Now(), c.heardOther(t, t.silentSince)
		o, keptConn, rtt := c.prober.probe(ctx, t.addr, t.keptConn, t.judge.probeTimeout(t.keptConn != nil, c.cfg.Timeout))
		t.keptConn = keptConn
		if ctx.Err() != nil {
			return
		}
		if o.noConn && c.answeredOthers(t, began) {
			// The server is busy: it has answered other clients meanwhile.
			t.silentSince = time.Time{}
			c.markHeard(t)
			sleep(ctx, recheckDelay)
			continue
		}
		if o.kind == unasked {
			c.cfg.Logger.Debug("cannot check", "server", t.addr, "reason", o.reason)
			t.waitDue(ctx)
			sleep(ctx, recheckDelay-time.Since(began))
			continue
		}
		t.trackSilence(o, began, c)
		switch t.judge.observe(o) {
		case stale:
			t.closeKept()
		case doubtful:
			c.probeOthers(t)
			sleep(ctx, recheckDelay-time.Since(began))
			if !t.silentSince.IsZero() {
				c.awaitWitness(ctx, t)
			}
		case settled:
			v := verdict{t.judge.health, t.judge.reason, rtt, t.silentSince, o.lost, witnessed}
			if v.health == endpoint.Up {
				t.closeOlder()
			} else if o.timedOut && !o.lost && t.servesOlder(ctx, c) {
				v = verdict{health: endpoint.Draining, reason: "responds only on existing connections; " + v.reason}
			}
			c.publishVerdict(t, v)
			if t.waitDue(ctx) {
				sleep(ctx, recheckDelay-time.Since(began))
			}
		}
	}
}

// trackSilence updates silentSince. A refused connection is no silence: it shows that packets get there and back.
func (t *target) trackSilence(o outcome, began time.Time, c *Checker) {
	switch {
	case !o.timedOut:
		t.silentSince = time.Time{}
		c.markHeard(t)
	case t.silentSince.IsZero():
		t.silentSince = began
	}
}

// closeKept closes the kept connection, so that the next probe opens a new one.
func (t *target) closeKept() {
	if t.keptConn != nil {
		t.keptConn.close()
		t.keptConn = nil
	}
}

// retireConn makes the next probe open a new connection, and keeps the old one for answersOnOldConn.
func (t *target) setAside() {
	if t.keptConn != nil {
		t.closeOlder()
		t.olderConn, t.keptConn = t.keptConn, nil
	}
}

func (t *target) closeOlder() {
	if t.olderConn != nil {
		t.olderConn.close()
		t.olderConn = nil
	}
}

// answersOnOldConn reports whether a server that is silent on new connections answers on an older one. Then it is not
// hung, but too busy to accept, or shutting down.
func (t *target) servesOlder(ctx context.Context, c *Checker) bool {
	if t.olderConn == nil {
		return false
	}
	var o outcome
	o, t.olderConn, _ = c.prober.probe(ctx, t.addr, t.olderConn, c.cfg.Timeout*2/5)
	return o.kind == answered || o.kind == declined
}

// waitDue waits until a check is due or ctx ends. It returns early, with true and the kept connection closed, when a
// failed connection is reported, unless the server is down already: every client that tries it causes a report, and a
// server that is struggling to come back must not be checked more often for that.
func (t *target) waitDue(ctx context.Context) (reported bool) {
	reports := t.reported
	if t.judge.health == endpoint.Down {
		reports = nil
	}
	select {
	case <-ctx.Done():
	case <-t.due:
	case <-reports:
		t.setAside()
		return true
	}
	return false
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
