package balance

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/endpoint"
)

// candidate is one server of the set as order sees it.
type candidate struct {
	addr netip.AddrPort
	serverClass
	load    int  // connections open or being opened
	suspect bool // a dial failed moments ago
}

// serverClass is what servers that share the load have in common.
type serverClass struct {
	balancer  bool // a load balancer's address, which stands for the whole control plane
	near      bool // in a network that this node prefers
	unchecked bool // its health is unknown
	live      bool // named by a source that follows the control plane
}

// classOf returns the properties that servers must have in common to share load, such as being in a preferred network.
func classOf(e endpoint.Endpoint) serverClass {
	return serverClass{balancer: e.IsBalancer(), near: e.Near, unchecked: e.Health == endpoint.Unknown, live: e.Live()}
}

// order returns the addresses in the order to dial them, given the candidates in the order of the set.
//
// The set's order is a preference only between groups: adjacent servers of one class share the load. So a load balancer
// is dialed after every server that the set puts before it, however busy they are, and new connections return to the
// servers as soon as there is one (k3s#11319). Servers of a group with equal load keep their order, which differs from
// node to node.
//
// Suspect servers come last but are never left out (k3s#10240).
func order(candidates []candidate) []netip.AddrPort {
	type ranked struct {
		candidate
		group int
	}
	ranks := make([]ranked, len(candidates))
	for i, c := range candidates {
		ranks[i] = ranked{candidate: c}
		if i > 0 {
			ranks[i].group = ranks[i-1].group
			if !c.sharesLoadWith(candidates[i-1]) {
				ranks[i].group++
			}
		}
	}
	slices.SortStableFunc(ranks, func(a, b ranked) int {
		return cmp.Or(
			lists.TrueFirst(!a.suspect, !b.suspect),
			cmp.Compare(a.group, b.group),
			cmp.Compare(a.load, b.load),
		)
	})
	addrs := make([]netip.AddrPort, len(ranks))
	for i, r := range ranks {
		addrs[i] = r.addr
	}
	return addrs
}

func (c candidate) sharesLoadWith(o candidate) bool { return c.serverClass == o.serverClass }

// bestCandidate returns the index of the candidate that order would put first. candidates must
// not be empty.
func bestCandidate(candidates []candidate) int {
	best, group, bestGroup := 0, 0, 0
	for i, c := range candidates[1:] {
		if !c.sharesLoadWith(candidates[i]) {
			group++
		}
		b := candidates[best]
		if !c.suspect && b.suspect || c.suspect == b.suspect && group == bestGroup && c.load < b.load {
			best, bestGroup = i+1, group
		}
	}
	return best
}
