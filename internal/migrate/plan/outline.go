package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// Migrates reports whether a plan for the problem would migrate a real cluster from gossip or hybrid, or upgrade one.
func (p *Problem) Migrates() bool {
	if p.Via == Lab || p.To == cluster.Gossip || p.From == cluster.Public || p.From == cluster.Private {
		return false
	}
	return slices.ContainsFunc(p.Starts, func(s Start) bool { return !p.IsGoal(s.State) })
}

// UnavoidableDowntime returns the API downtime that any migration to None has.
func (p *Problem) UnavoidableDowntime() []Downtime {
	var all []Downtime
	if slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Role == cluster.RoleControlPlane && g.countNodesNotInDNSModeNone() > 0 }) {
		all = append(all, p.controlPlaneReplacementDowntime())
	}
	return slices.DeleteFunc(all, Downtime.IsZero)
}

// NodesToReplace returns the number of nodes that were not launched for DNS mode None.
func (p *Problem) NodesToReplace() (n int) {
	for _, g := range p.Groups {
		n += g.countNodesNotInDNSModeNone()
	}
	return n
}

func (g Group) countNodesNotInDNSModeNone() int {
	return g.Size() - g.Live[None.String()] - g.Live[List.String()]
}

// SizeOf returns the number of nodes in the groups with a role.
func (p Problem) SizeOf(role cluster.Role) (nodes int) {
	for _, g := range p.GroupsWithRole(role) {
		nodes += g.Size()
	}

	return nodes
}
