// Package address manages a floating IP: the node that replaces another takes over its address, so that a list of the
// control plane's addresses stays valid.
//
// An arbiter outside the nodes decides which node owns the address. On AWS that is the VPC, which delivers an address
// to one interface (vpc.go). Elsewhere it is the link with its witnesses, queried by ARP or neighbor discovery
// (link.go). The package is not a load balancer and elects no leader: each control-plane node has a floating IP of its
// own.
//
// Invariants:
//   - A node takes the address only while its own server is ready (readiness.go), and never from a node whose server is
//     ready.
//   - An owner whose server is not ready keeps the address until a ready node wants it: releasing it sooner would only
//     cut connections.
//   - An IPv4 address stays behind the node's own on the interface, since programs take the first for the node's.
//   - A node that learns that another owns the address removes it from its interface.
//   - An owner that exits leaves the address in place, so that a restart drops no connection. On a link the kernel
//     removes it when its lease ends.
//   - Of two nodes that claim the address at once, the later EC2 call wins on AWS, and the lower MAC address on a link.
//   - On a link, an owner whose server refuses connections releases the address at once.
package address

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/timing"
)

// Network is the kind of network, which decides who owns a floating IP.
type Network string

// The networks.
const (
	AWS  Network = "aws"
	Link Network = "link"
)

// Config configures a [Owner].
type Config struct {
	// Addresses has exactly one address in a subnet of this node, which is its floating IP. The others let all nodes
	// share one configuration. Required.
	Addresses []netip.Addr
	// On is the kind of network. Required.
	On Network
	// Port is where the node's server is checked. Required.
	Port uint16
	// Witnesses are machines on the link, such as its router, and the same on each node. A node owns the address only
	// while it reaches more than half of them, which two sides of a partition cannot both do. Required on a link.
	Witnesses []netip.Addr
	// Lease is how long an address on a link outlasts its last renewal, in whole seconds, and the same on each node.
	// Default 5 s. If too short, a busy node loses it; if too long, a successor waits.
	Lease time.Duration
	// MetadataURL and EC2URL replace the endpoints of AWS, which are the default.
	MetadataURL, EC2URL string
	// Log gets each change. Required.
	Log *slog.Logger
}

const (
	defaultLease, minLease, maxLease = 5 * time.Second, 2 * time.Second, 5 * time.Minute
	// roundInterval is how often the arbiter is consulted.
	roundInterval = 500 * time.Millisecond
)

func (c Config) validate() error {
	for _, a := range slices.Concat(c.Addresses, c.Witnesses) {
		switch {
		case !a.IsGlobalUnicast() || a.Is4In6() || a.Zone() != "":
			return fmt.Errorf("%s is not a valid server address", a)
		case c.On == AWS && a.Is6():
			return fmt.Errorf("%s: floating IPs on AWS must be IPv4", a)
		}
	}
	for i, w := range c.Witnesses {
		if slices.Contains(c.Witnesses[:i], w) || slices.Contains(c.Addresses, w) {
			return fmt.Errorf("witness %s is listed twice, or is a floating IP; each witness must be a different machine's own address", w)
		}
	}
	switch {
	case len(c.Addresses) == 0:
		return errors.New("no floating IP given")
	case c.On != AWS && c.On != Link:
		return fmt.Errorf("network %q; want %s or %s", c.On, AWS, Link)
	case c.Port == 0:
		return errors.New("no port given for this node's server")
	case c.On == AWS && (len(c.Witnesses) > 0 || c.Lease != 0):
		return errors.New("witnesses and lease apply only to --on link; on AWS, the VPC decides which node owns the address")
	case c.On == Link && len(c.Witnesses) == 0:
		return errors.New("no witness, so both sides of a network partition would take the address; pass the network's router as --witness")
	case c.Lease != 0 && (c.Lease < minLease || c.Lease > maxLease || c.Lease%time.Second != 0):
		return fmt.Errorf("lease %v; want whole seconds from %v to %v", c.Lease, minLease, maxLease)
	}
	return nil
}

// A claim records whether this node owns the address, and why.
type claim struct {
	owned bool
	why   string
}

// An arbiter decides, once a round, whether this node owns the address. has is true if the address is on the interface,
// and server is the health of the node's own server. An error decides nothing.
type arbiter interface {
	claim(ctx context.Context, has bool, server health) (claim, error)
}

// Owner claims and maintains one floating IP.
type Owner struct {
	config  Config
	binding binding
	state   atomic.Pointer[claim] // as of the last round
}

// New returns an Owner, which claims a floating IP for this node once it is run. An error means that c is invalid.
func New(c Config) (*Owner, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	subnets, err := localEthernetSubnets()
	if err != nil {
		return nil, err
	}
	p, err := chooseBinding(subnets, c.Addresses)
	if err != nil {
		return nil, err
	}
	for _, w := range c.Witnesses {
		if !p.own.Contains(w) {
			return nil, fmt.Errorf("witness %s is not in the subnet of %s, which is %s", w, p.addr, p.own.Masked())
		}
	}
	if c.On == Link {
		c.Lease = cmp.Or(c.Lease, defaultLease)
	}
	h := &Owner{config: c, binding: p}
	h.state.Store(&claim{why: "starting"})
	return h, nil
}

// Run maintains the floating IP, or waits for it, until ctx ends, and then returns nil.
func (h *Owner) Run(ctx context.Context) error {
	if h.config.On == AWS {
		owner := newReadinessMonitor(netip.AddrPortFrom(h.binding.addr, h.config.Port))
		return h.runRounds(ctx, &vpc{addr: h.binding.addr, checkOwner: owner.check, ec2: newEC2InstanceClient(h.config, h.binding.device.HardwareAddr)})
	}
	w, err := openWire(h.binding)
	if err != nil {
		return fmt.Errorf("listen on %s (needs CAP_NET_RAW): %w", h.binding.device.Name, err)
	}
	defer w.Close()
	return h.runRounds(ctx, &link{binding: h.binding, wire: w, witnesses: h.config.Witnesses, lease: h.config.Lease})
}

// runRounds adds or removes the floating IP at each interval, as a decides, until ctx ends or a change fails.
func (h *Owner) runRounds(ctx context.Context, a arbiter) error {
	server := newReadinessMonitor(netip.AddrPortFrom(h.binding.own.Addr(), h.config.Port))
	ctx, stop := context.WithCancel(ctx)
	var checking sync.WaitGroup
	checking.Go(func() { server.run(ctx) })
	defer checking.Wait()
	defer stop()
	for range timing.NowAndTicks(ctx, roundInterval) {
		if err := h.runRound(ctx, a, server.health()); err != nil {
			return err
		}
	}

	return nil
}

// runRound asks a whether this node owns the floating IP, given its server's health, and adds or removes the address.
func (h *Owner) runRound(ctx context.Context, a arbiter, server health) error {
	before, err := h.binding.observe()
	if err != nil {
		return err
	}
	c, undecided := a.claim(ctx, before.has, server)
	now, err := h.binding.observe() // the interface may have changed while the arbiter decided
	if err != nil || ctx.Err() != nil {
		return err
	}
	level := slog.LevelInfo
	switch {
	case !now.hasOwn:
		// Left in place, the address would be the interface's primary one, now and after the node's own is back.
		c, undecided = claim{why: fmt.Sprintf("the node's own address %s is not on the interface", h.binding.own.Addr())}, nil
	case undecided != nil:
		c, level = claim{now.has, undecided.Error()}, slog.LevelWarn
	}
	if undecided == nil || h.config.Lease == 0 { // only a decision may renew a lease
		if err := h.apply(c, now); err != nil {
			return fmt.Errorf("change %s on %s (needs CAP_NET_ADMIN): %w", h.binding.addr, h.binding.device.Name, err)
		}
	}
	if was := h.state.Swap(&c); *was != c {
		h.config.Log.Log(ctx, level, "this node "+c.ownsOrDoesNotOwn()+" the floating IP", "address", h.binding.addr, "interface", h.binding.device.Name, "reason", c.why)
	}
	return nil
}

// apply adds, renews or removes the floating IP on the interface, as c decides. If it is listed before the node's own
// address it is added again, which puts it last and breaks no connection.
func (h *Owner) apply(c claim, now snapshot) error {
	if now.has && (!c.owned || now.ahead) {
		if err := h.binding.remove(); err != nil {
			return err
		}
	}
	if c.owned && (!now.has || now.ahead || h.config.Lease > 0) {
		return h.binding.add(h.config.Lease)
	}
	return nil
}

func (c claim) ownsOrDoesNotOwn() string {
	if c.owned {
		return "owns"
	}
	return "does not own"
}

// ServeHTTP reports in one line whether this node owns the address, and why; with status 503 if it does not.
func (h *Owner) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	c := h.state.Load()
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if !c.owned {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintf(w, "%s %s: %s\n", c.ownsOrDoesNotOwn(), h.binding.addr, c.why)
}

// notServing returns the decision not to own the floating IP because the node's own server is not ready.
func notServing(server health) claim { return claim{why: "this node's own server " + server.why} }
