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
	health      endpoint.Health
	reason      string
	rtt         time.Duration
	silentSince time.Time // start of the first probe without any response; zero if the last had one
	lost        bool      // see outcome
	witnessed   bool      // when the last probe began, another server had responded since silentSince
}

// publishVerdict makes a verdict on t its result, unless t is no longer a target.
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
	news := false
	if t.lost && v.silentSince.IsZero() && c.allDown() {
		news = c.forgetSilence(t)
	}
	if v.health == endpoint.Down && !v.silentSince.IsZero() && c.results[t.addr].Health != endpoint.Down {
		c.withheld[t] = v
	} else {
		news = c.setResult(t, v)
	}
	news = c.releaseWithheld() || news
	c.mu.Unlock()
	if news {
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
func (c *Checker) forgetSilence(heard *target) (news bool) {
	for _, t := range c.targets {
		if t != heard && t.lost {
			news = c.setResult(t, verdict{health: endpoint.Unknown, reason: "not checked since this node lost its network"}) || news
			notify.Send(t.due)
		}
	}
	return news
}

func (c *Checker) markHeard(t *target) {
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
func (c *Checker) heardOther(t *target, since time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !since.IsZero() && c.othersHeard(t, since)
}

// otherRespondedSinceLocked is otherRespondedSince for callers that hold mu.
func (c *Checker) othersHeard(t *target, since time.Time) bool {
	for addr, at := range c.lastHeard {
		if addr != t.addr && at.After(since) {
			return true
		}
	}
	return false
}

// witnessDelay is how long the second probe of a silent server waits for another server's answer.
const witnessDelay = 100 * time.Millisecond

// awaitOtherResponse waits briefly until another server responds, which shows that this node's network works before t
// is probed again.
func (c *Checker) awaitWitness(ctx context.Context, t *target) {
	late := time.NewTimer(witnessDelay)
	defer late.Stop()
	for {
		c.mu.Lock()
		heard, alone := c.othersHeard(t, t.silentSince), true
		for addr := range c.targets {
			alone = alone && (addr == t.addr || c.results[addr].Health == endpoint.Down)
		}
		if c.heard == nil {
			c.heard = make(chan struct{})
		}
		news := c.heard
		c.mu.Unlock()
		if heard || alone {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-late.C:
			return
		case <-news:
		}
	}
}

// answeredOthers reports whether a target has answered another client's ClientHello after since; see Config.Answered.
func (c *Checker) answeredOthers(t *target, since time.Time) bool {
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

// releaseWithheld publishes the verdicts that need not be withheld any more, and reports whether a result changed.
// The caller holds mu.
func (c *Checker) releaseWithheld() (news bool) {
	silent := 0
	for _, t := range c.targets {
		if _, withheld := c.withheld[t]; withheld || c.results[t.addr].Health == endpoint.Down {
			silent++
		}
	}
	for t, v := range c.withheld {
		heard := c.othersHeard(t, v.silentSince)
		if !heard && silent < len(c.targets) {
			continue
		}
		delete(c.withheld, t)
		if heard && v.lost && !v.witnessed {
			notify.Send(t.due) // its last probe may have been lost with everything else
			continue
		}
		news = c.setResult(t, v) || news
	}
	return news
}

// setResult makes a verdict the result of t, logs a change, and reports whether there was one. The caller holds mu.
func (c *Checker) setResult(t *target, v verdict) (news bool) {
	// Whether the kernel or a timeout reports an unreachable server changes from probe to probe, and means the same.
	same := t.lost && v.lost
	t.lost = v.lost && v.health == endpoint.Down
	was := c.results[t.addr]
	is := Result{Health: v.health, Reason: v.reason, Silent: !v.silentSince.IsZero(), Unreachable: t.lost, Since: was.Since, RTT: cmp.Or(v.rtt, was.RTT)}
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
