package node

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/sockdiag"
)

const (
	// hungAfter is how long a server that still accepts connections may be down before its connections are reset. It
	// may only be overloaded, and every kubelet that reconnects lists its objects again. A kubelet renews its Lease
	// every 10 s, so a connection that works is not idle for longer.
	hungAfter = 12 * time.Second

	// Clients keep dialing a dead address: Go caches the hosts file for 5 s, and a pod has a copy from its start. Their
	// attempts are aborted, too, so that they go on to the next address: often at first, and then at less cost.
	sweepInterval     = 200 * time.Millisecond
	lateSweepInterval = 2 * time.Second
	lateAfter         = time.Minute
)

// A resetter resets the connections that other programs on the node have to a dead server, so that they dial the
// service's name again. Left alone, the kubelet and other users of client-go wait up to 45 s for such a connection.
// No traffic passes through the daemon, so a node without it works as before.
type resetter struct {
	log   *slog.Logger
	list  func(remote netip.AddrPort) ([]sockdiag.Conn, error)
	abort func(sockdiag.Conn) error

	count atomic.Int64 // of established connections that were reset
}

// prepareResets enables aborting connections to dead servers, for the services that want it. If the node does not allow
// that, it only logs it: clients then wait for their own timeouts, as they do without the daemon.
func (n *Node) prepareResets() {
	check := sync.OnceValue(sockdiag.Check)
	for _, s := range n.services {
		if !s.cfg.ResetsConnections() {
			continue
		}
		if s.cannotReset = check(); s.cannotReset != nil {
			n.log.Warn("cannot reset connections to servers that are down", "service", s.cfg.Name, "err", s.cannotReset)
			continue
		}
		s.resetter = &resetter{log: n.log.With("service", s.cfg.Name), list: sockdiag.List, abort: sockdiag.Abort}
	}
}

// run resets connections until ctx ends. results returns the health of the servers, and a channel that is closed when
// any has changed.
func (r *resetter) run(ctx context.Context, results func() (map[netip.AddrPort]health.Result, <-chan struct{})) {
	logged := ""
	for {
		servers, changed := results()
		for addr, downFor := range deadServers(servers) {
			if err := r.sweep(addr, downFor); err != nil && err.Error() != logged {
				logged = err.Error()
				r.log.Error("cannot reset connections", "server", addr, "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-nextSweep(servers):
		}
	}
}

// deadServers returns the servers that do not answer, and for how long each has been down. It returns none unless
// another server is up: a connection that is reset has to have somewhere to go.
func deadServers(servers map[netip.AddrPort]health.Result) map[netip.AddrPort]time.Duration {
	dead, anyUp := make(map[netip.AddrPort]time.Duration), false
	for addr, s := range servers {
		anyUp = anyUp || s.Health == endpoint.Up
		if downFor := time.Since(s.Since); s.Health == endpoint.Down && s.Silent && (s.Unreachable || downFor >= hungAfter) {
			dead[addr] = downFor
		}
	}
	if !anyUp {
		return nil
	}
	return dead
}

// nextSweep returns a channel that receives when connections to dead servers are next reset; nil if none is down.
func nextSweep(servers map[netip.AddrPort]health.Result) (due <-chan time.Time) {
	for _, s := range servers {
		if s.Health != endpoint.Down {
			continue
		}
		if time.Since(s.Since) < lateAfter {
			return time.After(sweepInterval)
		}
		due = time.After(lateSweepInterval)
	}
	return due
}

// sweep resets the connections to a dead server, except those that show by their own traffic that they work.
func (r *resetter) sweep(server netip.AddrPort, downFor time.Duration) error {
	conns, err := r.list(server)
	reset := 0
	for _, c := range conns {
		if !c.Connecting && c.Idle < min(downFor, hungAfter) {
			continue
		}
		if err = r.abort(c); err != nil {
			break
		}
		if !c.Connecting {
			reset++
		}
	}
	if reset > 0 {
		r.count.Add(int64(reset))
		r.log.Warn("reset connections to a server that is down", "server", server, "connections", reset)
	}
	return err
}
