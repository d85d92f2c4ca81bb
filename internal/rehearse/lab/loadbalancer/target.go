package loadbalancer

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// target is one backend of one listener.
type target struct {
	addr   netip.AddrPort
	ctx    context.Context // ends when the target is removed, and with the listener
	cancel context.CancelFunc
	active atomic.Int64  // connections open now
	served atomic.Uint64 // connections opened so far
	lost   atomic.Uint64 // connections that it did not accept

	mu     sync.Mutex
	health health // guarded by mu
}

func newTarget(ctx context.Context, addr netip.AddrPort) *target {
	t := &target{addr: addr, health: health{state: Initial, since: time.Now()}}
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t
}

func (t *target) healthState() State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.health.state
}

// healthCheckLoop checks a target's health until the target is removed.
func (l *listener) healthCheckLoop(t *target) {
	defer t.cancel()
	for {
		check := l.check.Load()
		next := time.After(check.interval)
		err := check.run(t.ctx, t.addr)
		if t.ctx.Err() != nil {
			return
		}
		l.recordCheck(t, check, err)
		select {
		case <-next:
		case <-t.ctx.Done():
			return
		}
	}
}

// recordCheck adds the result of a check to the target's health.
func (l *listener) recordCheck(t *target, check *check, outcome error) {
	t.mu.Lock()
	previous := t.health
	t.health = previous.next(outcome, time.Now(), check.healthyThreshold, check.unhealthyThreshold)
	current := t.health
	t.mu.Unlock()
	if current.state != previous.state {
		l.log.Info("load balancer target changed", "listener", l.name, "target", t.addr,
			"from", previous.state, "to", current.state, "reason", current.reason)
	}
}
