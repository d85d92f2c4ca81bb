// Package balance is the layer-4 load balancer that a node runs for itself: it
// accepts TCP connections, normally on loopback, and joins each to one of the
// API servers in the current endpoint set.
//
// It does not look into what it carries, resolves no names and checks nothing
// by itself. Which servers there are and which of them work comes from outside,
// by [Balancer.Update]; what it learns by dialling goes back out through
// [Config.OnDialFailure].
//
// An open connection is worth more than a verdict on its server. A server that
// leaves the set, because it refuses, fails its checks or is no longer named, gets
// no new connections. The open ones go on for as long as it says anything on any of
// them or answers a knock, and are closed little by little while they are quiet,
// that is without a request under way; a process that dies ends its own. Only when
// nothing has come from a server for two seconds, while another answers, is it left
// at once. If its machine still acknowledges, requests under way have until 3.1 s:
// a program that was stopped for three seconds answers them. The transcripts in
// testdata show each of these cases second by second.
//
// There are two data paths. On Linux a connection begins in package eventloop, and
// most end there. Goroutines carry the others, and all on other systems. The
// transcripts run on both.
//
// What callers rely on besides:
//
//   - a new connection fails only if no server of the set can be reached for 9 s.
//     A server that hangs costs it 250 ms, and one that refuses nothing worth measuring;
//   - a TLS client is joined to a server that has answered it, not to one whose
//     kernel still accepts connections while the program behind it is stuck;
//   - while no server of the set is proven to work nothing is closed, for then the
//     fault is more likely on this node;
//   - on Linux, clients never get the last descriptors of the process;
//   - the set is never empty once there is one.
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

// suspectTime is how long after a failed dial a server is dialled last. It
// bridges the time until the health checks have a verdict.
const suspectTime = 2 * time.Second

// Balancer joins clients to servers. Its methods are safe for concurrent use.
type Balancer struct {
	cfg  settings
	dial func(context.Context, time.Time, netip.AddrPort) (net.Conn, error)

	accepted, failed, bytesIn, bytesOut atomic.Uint64

	mu       sync.Mutex // guards all below, and the servers' fields
	set      endpoint.Set
	members  []*server                  // in the order of the set
	servers  map[netip.AddrPort]*server // members of the set, and leavers with connections
	own      map[netip.AddrPort]bool    // where this balancer listens itself
	born     time.Time                  // see clock; never changes
	failures uint64
	outage   outage
	isolated time.Time     // when the set last became so
	dialTime time.Duration // of dials that succeed, moving average
	loops    map[*loop]struct{}
	moving   chan struct{} // capacity 1; has a token when a server has come into doubt; see inDoubt
	changed  chan struct{} // closed and replaced when searches should make a new plan
}

// server is what the balancer knows of one server. Balancer.mu guards it.
type server struct {
	addr    netip.AddrPort
	state   state
	kind    kind
	dialing int
	links   map[link]*frontend

	// Once it has left the set, see move.go:
	left             time.Time
	machine, process silence
	knocked          time.Time // when last
	knocking         time.Time // since when without an answer; zero if there was one
	greeting         bool      // a knock waits for an answer to its hello

	total       uint64
	answered    time.Time // when it last answered a client's hello
	failures    uint64
	failing     bool // the last dial failed
	lastError   string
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
		cfg:     cfg.withDefaults(),
		dial:    connect,
		servers: make(map[netip.AddrPort]*server),
		own:     make(map[netip.AddrPort]bool),
		born:    time.Now(),
		loops:   make(map[*loop]struct{}),
		moving:  make(chan struct{}, 1),
		changed: make(chan struct{}),
	}
}

// clock is the time of stream.Traffic: a moment as the time since the balancer was made.
func (b *Balancer) clock(t time.Time) int64 { return int64(t.Sub(b.born)) }

func (b *Balancer) moment(clock int64) time.Time { return b.born.Add(time.Duration(clock)) }

// Update replaces the servers. Those that left get no new connections, and lose
// their open ones as the package comment says. The empty set is refused with
// endpoint.ErrEmpty and nothing changes.
func (b *Balancer) Update(set endpoint.Set) error {
	if set.Len() == 0 {
		return fmt.Errorf("update balancer %q: %w", b.cfg.Name, endpoint.ErrEmpty)
	}
	b.mu.Lock()
	was := b.set
	b.set = set
	outageOver := was.Isolated() && !set.Isolated() && b.endOutage()
	now, draining := time.Now(), set.Draining()
	b.members = nil
	for _, e := range set.Endpoints() {
		s := b.servers[e.Addr]
		if s == nil {
			s = &server{addr: e.Addr, links: make(map[link]*frontend)}
			b.servers[e.Addr] = s
		}
		s.kind = kindOf(e)
		if e.Health == endpoint.Up {
			s.transition(stateHealthy, now)
		} else {
			s.transition(stateUnverified, now)
		}
		b.members = append(b.members, s)
	}
	if set.Isolated() && !was.Isolated() {
		b.isolated = now
	}
	for _, s := range b.servers {
		if was.Isolated() && !set.Isolated() {
			s.excuse(b.isolated, now)
		}
		switch {
		case slices.Contains(b.members, s):
		case slices.Contains(draining, s.addr):
			s.transition(stateDraining, now)
		default:
			s.transition(stateRemoved, now)
		}
		if b.inDoubt(s) {
			notify.Send(b.moving)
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

// forgetIfGone drops a server that is neither member nor in use. Called with mu
// held.
func (b *Balancer) forgetIfGone(s *server) {
	if !s.state.inRotation() && len(s.links) == 0 && b.servers[s.addr] == s {
		delete(b.servers, s.addr)
	}
}

var (
	errNoSet = errors.New("no server known yet")
	errSelf  = errors.New("every known server address is this balancer's own")
)

// plan returns the servers in the order to dial them now, and a channel that is
// closed when the plan has changed. It returns no servers while scouts search for this
// client as well. If trusting is set, recent failures do not count.
func (b *Balancer) plan(client net.Conn, trusting bool) ([]*server, <-chan struct{}, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.set.Len() == 0 {
		return nil, nil, errNoSet
	}
	if !b.outage.admits(client) {
		return nil, b.changed, nil
	}
	candidates := b.candidates(nil, time.Now(), trusting)
	if len(candidates) == 0 {
		return nil, nil, errSelf
	}
	var servers []*server
	for _, addr := range order(candidates) {
		servers = append(servers, b.servers[addr])
	}
	return servers, b.changed, nil
}

// candidates appends the members as they are now.
func (b *Balancer) candidates(to []candidate, now time.Time, trusting bool) []candidate {
	for _, s := range b.members {
		// Dialling itself, a balancer would use up its file descriptors in a
		// moment.
		if b.own[s.addr] {
			continue
		}
		to = append(to, candidate{
			addr:    s.addr,
			kind:    s.kind,
			load:    len(s.links) + s.dialing,
			suspect: !trusting && s.failing && now.Sub(s.lastErrorAt) < suspectTime,
		})
	}
	return to
}

// first returns the first server of a plan made now, and counts it as being dialled. wait
// reports that scouts search for this client as well. If it returns neither, the client
// needs a search of its own.
func (b *Balancer) first(now time.Time) (s *server, wait bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.outage.lasts {
		return nil, len(b.outage.scouts) >= maxScouts
	}
	var few [8]candidate
	candidates := b.candidates(few[:0], now, false)
	if len(candidates) == 0 {
		return nil, false
	}
	s = b.servers[candidates[leader(candidates)].addr]
	s.dialing++
	return s, false
}

// replace puts one link in the place of another.
func (b *Balancer) replace(s *server, was, is link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s.links[is] = s.links[was]
	delete(s.links, was)
}

// adopt adds a link to its server. It refuses if the server left the set while it was
// being dialled.
func (b *Balancer) adopt(s *server, l link, f *frontend) bool {
	b.mu.Lock()
	if b.servers[s.addr] != s || !s.state.inRotation() && !b.set.Isolated() {
		b.mu.Unlock()
		return false
	}
	s.links[l] = f
	s.total++
	b.outage.joined = time.Now()
	outageOver := b.outage.lasts && b.endOutage()
	b.mu.Unlock()
	if outageOver {
		b.logOutageOver()
	}
	return true
}

// release removes a link from its server.
func (b *Balancer) release(s *server, l link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(s.links, l)
	b.forgetIfGone(s)
}

// InUse reports whether a client is joined to a server or about to be.
func (b *Balancer) InUse(addr netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.servers[addr]
	return s != nil && len(s.links)+s.dialing > 0
}

// Answered returns when a server last answered a client's TLS hello; zero if it never
// did since it became a member.
func (b *Balancer) Answered(addr netip.AddrPort) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := b.servers[addr]; s != nil {
		return s.answered
	}
	return time.Time{}
}
