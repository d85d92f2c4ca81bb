// Package balance is the node-local layer-4 load balancer: it accepts TCP connections, normally on loopback, and
// proxies each to one of the API servers in the current endpoint set.
//
// It does not inspect traffic, resolve names or run health checks. The servers and their health come from
// [Balancer.Update]; dial failures are reported through [Config.OnDialFailure].
//
// A server that leaves the set, because it refuses connections, fails its checks or is no longer listed, gets no new
// connections. Its open connections are drained: they continue while the server sends data on any of them or answers a
// probe, and are closed gradually when they have no request in flight. They are closed at once only when the server has
// been silent for two seconds while another server answers. If its machine still acknowledges packets, requests in
// flight have until 3.1 s, so that a process that was paused for three seconds can answer them. The transcripts in
// testdata show each case second by second.
//
// There are two data paths. On Linux a connection begins in package eventloop, and most end there. Goroutines carry the
// others, and all connections on other systems. The transcripts run on both.
//
// Callers can rely on the following:
//   - A new connection fails only if no server of the set can be reached for 9 s. A hung server delays it by 250 ms, a
//     server that refuses it negligibly.
//   - A TLS client is connected to a server that has answered its ClientHello, never to a hung process whose kernel
//     still accepts connections.
//   - While no server of the set is known to work, nothing is closed, because the cause is more likely on this node.
//   - On Linux, clients never get the last file descriptors of the process.
//   - After the first Update the set is never empty.
package balance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/node/balance/socket"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/notify"
)

// suspectTime is how long after a failed dial a server is dialed last. It covers the time until the health checks have
// a result.
const suspectTime = 2 * time.Second

// Balancer proxies client connections to servers. Its methods are safe for concurrent use.
type Balancer struct {
	cfg  settings
	dial func(context.Context, time.Time, netip.AddrPort) (net.Conn, error)

	accepted, failed atomic.Uint64

	mu            sync.Mutex // guards all below, and the servers' fields
	set           endpoint.Set
	backends      []*server                  // in the order of the set
	servers       map[netip.AddrPort]*server // backends, and removed servers that still have connections
	listenAddrs   map[netip.AddrPort]bool
	epoch         time.Time // see clock; never changes
	failures      uint64
	outage        outage
	isolatedSince time.Time     // when all servers last began to look down
	dialTime      time.Duration // of dials that succeed, moving average
	loops         map[*loop]struct{}
	drainWakeup   chan struct{} // capacity 1; signaled when a server needs the drain loop; see needsMonitoring
	changed       chan struct{} // closed and replaced when searches should recompute their dial order
}

// server is what the balancer knows of one server. Balancer.mu guards it.
type server struct {
	addr    netip.AddrPort
	state   state
	kind    serverClass
	dialing int
	links   map[link]*frontend

	// After removal from the set, see drain.go:
	removedAt        time.Time
	machine, process silence
	lastProbe        time.Time
	probingSince     time.Time // start of the unanswered probes; zero after an answer
	tlsProbePending  bool      // a probe waits for the answer to its ClientHello

	total       uint64
	answered    time.Time // when it last answered a client's hello
	failures    uint64
	failing     bool // the last dial failed
	lastErrorAt time.Time

	bytesIn, bytesOut atomic.Uint64
}

// New returns a Balancer without servers. Until the first Update it resets
// every connection.
func New(cfg Config) *Balancer { return newBalancer(settings{Config: cfg}) }

func newBalancer(cfg settings) *Balancer {
	connect := socket.Dial
	if cfg.dial != nil {
		connect = func(ctx context.Context, until time.Time, addr netip.AddrPort) (net.Conn, error) {
			ctx, cancel := context.WithDeadline(ctx, until)
			defer cancel()
			return cfg.dial(ctx, addr)
		}
	}
	return &Balancer{
		cfg:         cfg.withDefaults(),
		dial:        connect,
		servers:     make(map[netip.AddrPort]*server),
		listenAddrs: make(map[netip.AddrPort]bool),
		epoch:       time.Now(),
		loops:       make(map[*loop]struct{}),
		drainWakeup: make(chan struct{}, 1),
		changed:     make(chan struct{}),
	}
}

// clock converts t to the time base of stream.Traffic: the time since the balancer was created.
func (b *Balancer) clock(t time.Time) int64 { return int64(t.Sub(b.epoch)) }

// clockToTime converts nanoseconds since the balancer was created to a time.
func (b *Balancer) clockToTime(clock int64) time.Time { return b.epoch.Add(time.Duration(clock)) }

// Update replaces the servers. Removed servers get no new connections and are drained as the package comment describes.
// An empty set is rejected with endpoint.ErrEmpty and changes nothing.
func (b *Balancer) Update(set endpoint.Set) error {
	if set.Len() == 0 {
		return fmt.Errorf("update balancer %q: %w", b.cfg.Name, endpoint.ErrEmpty)
	}
	b.mu.Lock()
	was := b.set
	b.set = set
	outageOver := was.Isolated() && !set.Isolated() && b.endOutage()
	now, draining := time.Now(), set.Draining()
	b.backends = nil
	for _, e := range set.Endpoints() {
		s := b.servers[e.Addr]
		if s == nil {
			s = &server{addr: e.Addr, links: make(map[link]*frontend)}
			b.servers[e.Addr] = s
		}
		s.kind = classOf(e)
		if e.Health == endpoint.Up {
			s.transition(stateHealthy, now)
		} else {
			s.transition(stateUnverified, now)
		}
		b.backends = append(b.backends, s)
	}
	if set.Isolated() && !was.Isolated() {
		b.isolatedSince = now
	}
	for _, s := range b.servers {
		if was.Isolated() && !set.Isolated() {
			s.ignoreLocalOutage(b.isolatedSince, now)
		}
		switch {
		case slices.Contains(b.backends, s):
		case slices.Contains(draining, s.addr):
			s.transition(stateDraining, now)
		default:
			s.transition(stateRemoved, now)
		}
		if b.needsMonitoring(s) {
			notify.Send(b.drainWakeup)
		}
		b.forgetIfGone(s)
	}
	b.mu.Unlock()

	if outageOver {
		b.logOutageOver()
	}
	if !was.SameAddrs(set) || was.Isolated() != set.Isolated() {
		b.cfg.Logger.Info("servers changed", "from", was, "to", set, "isolated", set.Isolated())
	}
	return nil
}

// forgetIfGone drops a server that is not in the set and has no connections. Called with mu held.
func (b *Balancer) forgetIfGone(s *server) {
	if !s.state.inRotation() && len(s.links) == 0 && b.servers[s.addr] == s {
		delete(b.servers, s.addr)
	}
}

var (
	errNoSet = errors.New("no server known yet")
	errSelf  = errors.New("every known server address is this balancer's own")
)

// dialOrder returns the servers in the order to dial them now, and a channel that is closed when that order is
// outdated. It returns no servers during an outage if other clients occupy all half-open dials.
func (b *Balancer) dialOrder(client net.Conn, ignoreFailures bool) ([]*server, <-chan struct{}, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.set.Len() == 0 {
		return nil, nil, errNoSet
	}
	if !b.outage.tryAdmit(client) {
		return nil, b.changed, nil
	}
	candidates := b.candidates(nil, time.Now(), ignoreFailures)
	if len(candidates) == 0 {
		return nil, nil, errSelf
	}
	var servers []*server
	for _, addr := range order(candidates) {
		servers = append(servers, b.servers[addr])
	}
	return servers, b.changed, nil
}

// candidates appends each backend that may be dialed, with its load and, unless ignoreFailures, any recent failure.
func (b *Balancer) candidates(to []candidate, now time.Time, ignoreFailures bool) []candidate {
	for _, s := range b.backends {
		// A balancer that dialed itself would quickly run out of file descriptors.
		if b.listenAddrs[s.addr] {
			continue
		}
		to = append(to, candidate{
			addr:        s.addr,
			serverClass: s.kind,
			load:        len(s.links) + s.dialing,
			suspect:     !ignoreFailures && s.failing && now.Sub(s.lastErrorAt) < suspectTime,
		})
	}
	return to
}

// pickServer returns the first server of the current dial order, and counts it as being dialed. wait reports that other
// clients occupy all half-open dials. If it returns neither, the client needs a search of its own.
func (b *Balancer) pickServer(now time.Time) (s *server, wait bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.outage.active {
		return nil, len(b.outage.halfOpen) >= maxHalfOpenDials
	}
	var few [8]candidate
	candidates := b.candidates(few[:0], now, false)
	if len(candidates) == 0 {
		return nil, false
	}
	s = b.servers[candidates[bestCandidate(candidates)].addr]
	s.dialing++
	return s, false
}

func (b *Balancer) replaceConnection(s *server, old, replacement link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.links[replacement] = s.links[old]
	delete(s.links, old)
}

// addConnection registers a client's connection l, accepted by f, with s; false if s was removed during the dial.
func (b *Balancer) addConnection(s *server, l link, f *frontend) bool {
	b.mu.Lock()
	if b.servers[s.addr] != s || !s.state.inRotation() && !b.set.Isolated() {
		b.mu.Unlock()
		return false
	}
	s.links[l] = f
	s.total++
	b.outage.joined = time.Now()
	outageOver := b.outage.active && b.endOutage()
	b.mu.Unlock()
	if outageOver {
		b.logOutageOver()
	}
	return true
}

func (b *Balancer) removeConnection(s *server, l link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(s.links, l)
	b.forgetIfGone(s)
}

// InUse reports whether a server has connections or is being dialed.
func (b *Balancer) InUse(addr netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.servers[addr]
	return s != nil && len(s.links)+s.dialing > 0
}

// Answered returns when a server last answered a client's TLS hello; zero if it has not since it joined the set.
func (b *Balancer) Answered(addr netip.AddrPort) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := b.servers[addr]; s != nil {
		return s.answered
	}
	return time.Time{}
}
