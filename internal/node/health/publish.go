package health

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/notify"
)

// verdict is the conclusion from the probes of one target.
type verdict struct {
	health          endpoint.Health
	reason          string
	rtt             time.Duration
	silentSince     time.Time // start of the first probe without any response; zero if the last had one
	unreachable     bool      // see outcome
	networkVerified bool      // when the last probe began, another server had responded since silentSince
}

// publishVerdict makes the outcome of t's health checks visible in Results, unless t is no longer checked.
//
// The verdict that a server has fallen silent is withheld until another server has responded since, or all have fallen
// silent: then the cause is more likely on this node, and all must become Down at once. Otherwise a node whose network
// fails for a moment, or a control plane too busy to answer any check in time, would lose one server after the other,
// each with all its connections (k3s#10240).
//
// When such a node gets a response again, the other unreachable servers become Unknown and are checked at once, since
// this node's network caused their silence.
func (c *Checker) publishVerdict(t *target, v verdict) {
	c.mu.Lock()
	if c.targets[t.addr] != t {
		c.mu.Unlock()
		return
	}
	delete(c.withheld, t)
	changed := false
	if t.unreachable && v.silentSince.IsZero() && c.allDown() {
		changed = c.resetUnreachable(t)
	}
	if v.health == endpoint.Down && !v.silentSince.IsZero() && c.results[t.addr].Health != endpoint.Down {
		c.withheld[t] = v
	} else {
		changed = c.setResult(t, v)
	}
	changed = c.releaseWithheld() || changed
	c.mu.Unlock()
	if changed {
		notify.Send(c.changed)
		notify.Send(c.wake)
	}
}

// allDown reports whether every server is down. The caller holds mu.
func (c *Checker) allDown() bool {
	for _, r := range c.results {
		if r.Health != endpoint.Down {
			return false
		}
	}
	return true
}

// resetUnreachable makes the unreachable servers, except heard, Unknown, and has them checked now. The caller holds mu.
func (c *Checker) resetUnreachable(heard *target) (changed bool) {
	for _, t := range c.targets {
		if t != heard && t.unreachable {
			changed = c.setResult(t, verdict{health: endpoint.Unknown, reason: "not checked since this node lost its network"}) || changed
			notify.Send(t.due)
		}
	}
	return changed
}

func (c *Checker) recordResponse(t *target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.targets[t.addr] == t {
		c.lastHeard[t.addr] = time.Now()
		if c.heard != nil {
			close(c.heard)
			c.heard = nil
		}
	}
}

// otherRespondedSince reports whether a server other than t has responded since the given time; false if that is zero.
func (c *Checker) otherRespondedSince(t *target, since time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !since.IsZero() && c.otherRespondedSinceLocked(t, since)
}

// otherRespondedSinceLocked is otherRespondedSince for callers that hold mu.
func (c *Checker) otherRespondedSinceLocked(t *target, since time.Time) bool {
	for addr, at := range c.lastHeard {
		if addr != t.addr && at.After(since) {
			return true
		}
	}
	return false
}

// otherResponseTimeout is how long the second probe of a silent server waits for another server's answer.
const otherResponseTimeout = 100 * time.Millisecond

// awaitOtherResponse waits briefly until another server responds, which shows that this node's network works before t
// is probed again.
func (c *Checker) awaitOtherResponse(ctx context.Context, t *target) {
	late := time.NewTimer(otherResponseTimeout)
	defer late.Stop()
	for {
		c.mu.Lock()
		heard, alone := c.otherRespondedSinceLocked(t, t.silentSince), true
		for addr := range c.targets {
			alone = alone && (addr == t.addr || c.results[addr].Health == endpoint.Down)
		}
		if c.heard == nil {
			c.heard = make(chan struct{})
		}
		changed := c.heard
		c.mu.Unlock()
		if heard || alone {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-late.C:
			return
		case <-changed:
		}
	}
}

// hasAnsweredClients reports whether a target has answered another client's ClientHello after since; see Config.Answered.
func (c *Checker) hasAnsweredClients(t *target, since time.Time) bool {
	return c.cfg.Answered != nil && c.cfg.Answered(t.addr).After(since)
}

// probeOthers makes the other servers be checked now: whether they answer decides what the silence of t means, and
// waiting for their next tick would delay that verdict.
func (c *Checker) probeOthers(t *target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, other := range c.targets {
		if other != t && c.results[addr].Health != endpoint.Down {
			notify.Send(other.due)
		}
	}
}

// releaseWithheld publishes the Down results that were delayed in case this node's own network had failed, once another
// server has responded or all are silent. It reports whether a result changed. The caller holds mu.
func (c *Checker) releaseWithheld() (changed bool) {
	silent := 0
	for _, t := range c.targets {
		if _, withheld := c.withheld[t]; withheld || c.results[t.addr].Health == endpoint.Down {
			silent++
		}
	}
	for t, v := range c.withheld {
		heard := c.otherRespondedSinceLocked(t, v.silentSince)
		if !heard && silent < len(c.targets) {
			continue
		}
		delete(c.withheld, t)
		if heard && v.unreachable && !v.networkVerified {
			notify.Send(t.due) // its last probe may have been lost with everything else
			continue
		}
		changed = c.setResult(t, v) || changed
	}
	return changed
}

// setResult stores v as the health of server t, logs a change, and reports whether there was one. The caller holds mu.
func (c *Checker) setResult(t *target, v verdict) (changed bool) {
	// Whether the kernel or a timeout reports an unreachable server changes from probe to probe, and means the same.
	same := t.unreachable && v.unreachable
	t.unreachable = v.unreachable && v.health == endpoint.Down
	was := c.results[t.addr]
	is := Result{Health: v.health, Reason: v.reason, Silent: !v.silentSince.IsZero(), Unreachable: t.unreachable, Since: was.Since, RTT: cmp.Or(v.rtt, was.RTT)}
	if v.health != was.Health {
		is.Since = time.Now()
	}
	c.results[t.addr] = is
	if v.health == was.Health && (same || v.reason == was.Reason) {
		return false
	}
	level := slog.LevelInfo
	if v.health.IsOutOfRotation() {
		level = slog.LevelWarn
	}
	c.cfg.Logger.Log(context.Background(), level, "server health",
		"server", t.addr, "from", was.Health, "to", v.health, "reason", v.reason)
	return true
}
