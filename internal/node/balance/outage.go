package balance

import (
	"context"
	"net"
	"time"
)

// maxHalfOpenDials is how many clients search at a time during an outage, as in a half-open circuit breaker. The others
// wait until those or the health checks find a server: a thousand clients that each dial every server would overload
// the first that comes back.
const maxHalfOpenDials = 16

// outage is a time in which no client finds a server. Balancer.mu guards it.
type outage struct {
	active   bool
	joined   time.Time             // when a client was last joined to a server
	halfOpen map[net.Conn]struct{} // clients that search
}

// tryAdmit reports whether a client may dial servers. During an outage it must get one of a few half-open dial slots.
func (o *outage) tryAdmit(client net.Conn) bool {
	if _, is := o.halfOpen[client]; is || !o.active {
		return true
	}
	if len(o.halfOpen) >= maxHalfOpenDials {
		return false
	}
	if o.halfOpen == nil {
		o.halfOpen = make(map[net.Conn]struct{})
	}
	o.halfOpen[client] = struct{}{}
	return true
}

// recordFailedSearch starts an outage after a search failed with every server, unless another client has connected
// since the search began.
func (b *Balancer) recordFailedSearch(began time.Time, reason error) {
	b.mu.Lock()
	begins := !b.outage.active && b.outage.joined.Before(began)
	b.outage.active = b.outage.active || begins
	set := b.set
	b.mu.Unlock()
	if begins {
		b.cfg.Logger.Error("no server is reachable; clients are waiting", "servers", set, "reason", reason)
	}
}

// endOutage wakes up every client that waits for a server, and reports whether none had been reachable.
// Called with mu held.
func (b *Balancer) endOutage() (was bool) {
	was = b.outage.active
	b.outage.active = false
	close(b.changed)
	b.changed = make(chan struct{})
	for l := range b.loops {
		l.Wake()
	}
	return was
}

func (b *Balancer) inOutage() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.outage.active
}

func (b *Balancer) logOutageOver() { b.cfg.Logger.Info("a server is reachable again") }

// releaseHalfOpenSlot frees the client's place, if it has one, among the few that may dial while no server answers.
func (b *Balancer) releaseHalfOpenSlot(client net.Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.outage.halfOpen, client)
}

// waitToRetry waits until it is time for another search or the servers have changed, and
// reports whether there is time for one.
func (b *Balancer) waitToRetry(ctx context.Context, until time.Time, wait time.Duration, changed <-chan struct{}) bool {
	timer := time.NewTimer(min(wait, time.Until(until)))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
	case <-changed:
	}
	return time.Now().Before(until)
}
