package endpoint

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
)

// Table holds everything known about the endpoints of one name. Not safe for concurrent use.
type Table struct {
	node        string           // seeds the order of equal endpoints, so that it differs between nodes
	self        netip.Addr       // first in its tier
	near        []netip.Prefix   // before others of their tier
	floatingIPs []netip.AddrPort // see SetFloatingIPs
	// oneMachine says that all nodes share this machine, and so its loopback.
	oneMachine bool

	bySource map[Source][]netip.AddrPort
	health   map[netip.AddrPort]Health
	last     []netip.AddrPort // the order last served
}

// NewTable returns an empty table that merges one service's server addresses and orders them for the named node. If the
// node itself runs such a server, self is its address; otherwise self is the zero Addr.
func NewTable(node string, self netip.Addr) *Table {
	return &Table{
		node:     node,
		self:     self.Unmap(),
		bySource: make(map[Source][]netip.AddrPort),
		health:   make(map[netip.AddrPort]Health),
	}
}

// Prefer puts endpoints in networks, such as those of the node's own zone, before others of their tier. It excludes
// none.
func (t *Table) Prefer(networks []netip.Prefix) { t.near = slices.Clone(networks) }

// SetFloatingIPs sets the addresses that outlive the servers behind them. While one of them is up, all others are
// standbys: pods keep the hosts file that they started with, and so should get no short-lived address.
func (t *Table) SetFloatingIPs(addrs []netip.AddrPort) { t.floatingIPs = slices.Clone(addrs) }

// AllowLoopback accepts loopback addresses from every source, for a cluster whose nodes all run on this machine.
func (t *Table) AllowLoopback() { t.oneMachine = true }

// Replace sets the addresses of a source and reports whether they changed. Unusable addresses are dropped; see
// isUsable. A list without a usable address is refused with ErrEmpty, and the source's previous addresses stay.
func (t *Table) Replace(src Source, addrs []netip.AddrPort) (changed bool, err error) {
	var clean []netip.AddrPort
	for _, a := range addrs {
		if a = unmap(a); t.isUsable(src, a) {
			clean = append(clean, a)
		}
	}
	if len(clean) == 0 {
		return false, fmt.Errorf("source %s: %w", src, ErrEmpty)
	}
	slices.SortFunc(clean, netip.AddrPort.Compare)
	clean = slices.Compact(clean)
	if slices.Equal(clean, t.bySource[src]) {
		return false, nil
	}
	t.bySource[src] = clean
	t.pruneHealth()
	return true, nil
}

// isUsable reports whether an address can be that of a server. A localhost address leads elsewhere on each node, on a
// worker perhaps to its own balancer: it counts only if this node was configured with it, or if there is no other
// machine.
func (t *Table) isUsable(src Source, a netip.AddrPort) bool {
	ip := a.Addr()
	switch {
	case !a.IsValid(), a.Port() == 0, ip.IsUnspecified(), ip.IsMulticast(), ip == broadcast:
		return false
	case !localhost.Contains(ip) && ip != netip.IPv6Loopback(), src.isConfigured(), t.oneMachine:
		return true
	}
	for other, addrs := range t.bySource {
		if other.isConfigured() && slices.Contains(addrs, a) {
			return true
		}
	}
	return false
}

// localhost is the range that counts as this machine. The rest of 127.0.0.0/8 is left to clusters that run on one
// machine, such as those of the lab, whose nodes each have a subnet of it.
var localhost = netip.MustParsePrefix("127.0.0.0/16")

var broadcast = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// unmap turns an IPv4-mapped IPv6 address into IPv4, so that it compares equal wherever it was learned.
func unmap(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }

// Retract removes the addresses of a source, unless no other source has any: then they stay and ErrEmpty is returned.
// It is for sources that were removed from the configuration or replaced by a better one, not for sources that
// stopped answering.
func (t *Table) Retract(src Source) error {
	if _, ok := t.bySource[src]; !ok {
		return nil
	}
	if len(t.bySource) == 1 {
		return fmt.Errorf("retract source %s: %w", src, ErrEmpty)
	}
	delete(t.bySource, src)
	t.pruneHealth()
	return nil
}

// pruneHealth drops the health of addresses that no source has any more, so that one that returns starts as Unknown.
func (t *Table) pruneHealth() {
	for a := range t.health {
		if !t.isListedByAnySource(a) {
			delete(t.health, a)
		}
	}
}

func (t *Table) isListedByAnySource(a netip.AddrPort) bool {
	for _, addrs := range t.bySource {
		if slices.Contains(addrs, a) {
			return true
		}
	}
	return false
}

// Observe sets the health of an address and reports whether it changed. Addresses that no source has are ignored.
func (t *Table) Observe(a netip.AddrPort, h Health) (changed bool) {
	if a = unmap(a); !t.isListedByAnySource(a) || t.health[a] == h {
		return false
	}
	t.health[a] = h
	return true
}

// All returns every known endpoint, healthy or not, in the order of preference.
func (t *Table) All() []Endpoint {
	byAddr := make(map[netip.AddrPort]*Endpoint)
	for src := Mesh; src <= Disk; src++ {
		for _, a := range t.bySource[src] {
			e := byAddr[a]
			if e == nil {
				e = &Endpoint{Addr: a, Health: t.health[a], Near: t.isInPreferredNetwork(a)}
				byAddr[a] = e
			}
			e.Sources = append(e.Sources, src)
		}
	}
	all := make([]Endpoint, 0, len(byAddr))
	for _, e := range byAddr {
		all = append(all, *e)
	}
	slices.SortFunc(all, t.compare)
	return all
}

func (t *Table) isInPreferredNetwork(a netip.AddrPort) bool {
	return slices.ContainsFunc(t.near, func(p netip.Prefix) bool { return p.Contains(a.Addr()) })
}

// compare orders endpoints by source (live, load balancer, remembered), then this node's own address, then preferred
// networks, then a hash of node and address: every node has its own order, so that the first server is not the same
// everywhere, and a server that comes or goes does not move the others.
func (t *Table) compare(a, b Endpoint) int {
	return cmp.Or(
		cmp.Compare(a.tier(), b.tier()),
		cmp.Compare(t.distance(a), t.distance(b)),
		cmp.Compare(t.hashWithNodeName(a.Addr), t.hashWithNodeName(b.Addr)),
		a.Addr.Compare(b.Addr),
	)
}

// distance returns 0 for the node's own address, 1 for one in a preferred network and 2 for all others.
func (t *Table) distance(e Endpoint) int {
	switch {
	case t.self.IsValid() && e.Addr.Addr() == t.self:
		return 0
	case e.Near:
		return 1
	}
	return 2
}

func (t *Table) hashWithNodeName(a netip.AddrPort) uint64 {
	h := fnv.New64a()
	h.Write([]byte(t.node))
	h.Write([]byte{0})
	b := a.Addr().As16()
	h.Write(b[:])
	// FNV changes the low bits most. Spread them, so that the order of two neighbouring addresses depends on the node
	// as well.
	return mix(h.Sum64())
}

// mix is the finaliser of splitmix64.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

// Serving returns the endpoints to use now, in order of preference. Those that are up come first; an unchecked address
// follows them, whatever its source, and displaces none:
//   - While a floating IP is up, only floating IPs count; see [Table.SetFloatingIPs].
//   - Once a live server is up, remembered ones are left out.
//   - If none is up, draining ones come first: they still answer.
//   - If none answers, all are included, those that look down at the end and in the order of the last set. If any looks
//     down, the set is marked [Set.Isolated]: a wrong verdict on all of them must not cut the node off (k3s#10240).
//
// It fails with ErrEmpty only if no source has ever had an address.
func (t *Table) Serving() (Set, error) {
	all := t.All()
	if len(all) == 0 {
		return Set{}, ErrEmpty
	}
	if slices.ContainsFunc(t.floatingIPs, func(a netip.AddrPort) bool { return t.health[a] == Up }) {
		all = slices.DeleteFunc(all, func(e Endpoint) bool { return !slices.Contains(t.floatingIPs, e.Addr) })
	}
	up, unknown, draining, down := filterByHealth(all, Up), filterByHealth(all, Unknown), filterByHealth(all, Draining), filterByHealth(all, Down)
	if slices.ContainsFunc(up, Endpoint.Live) {
		remembered := func(e Endpoint) bool { return e.tier() == tierRemembered }
		up, unknown = slices.DeleteFunc(up, remembered), slices.DeleteFunc(unknown, remembered)
	}
	s := Set{endpoints: slices.Concat(up, unknown)}
	switch {
	case len(up) > 0:
		s.draining = Set{endpoints: draining}.Addrs()
	case len(draining) > 0:
		s.endpoints = slices.Concat(draining, unknown)
	case len(down) > 0:
		return Set{endpoints: slices.Concat(unknown, t.sortByLast(down)), isolated: true}, nil
	}
	t.last = s.Addrs()
	return s, nil
}

func filterByHealth(all []Endpoint, h Health) []Endpoint {
	return slices.DeleteFunc(slices.Clone(all), func(e Endpoint) bool { return e.Health != h })
}

// sortByLast orders all by their position in the set last served; new endpoints follow in their own order.
func (t *Table) sortByLast(all []Endpoint) []Endpoint {
	position := func(e Endpoint) int {
		if i := slices.Index(t.last, e.Addr); i >= 0 {
			return i
		}
		return len(t.last)
	}
	slices.SortStableFunc(all, func(a, b Endpoint) int { return cmp.Compare(position(a), position(b)) })
	return all
}
