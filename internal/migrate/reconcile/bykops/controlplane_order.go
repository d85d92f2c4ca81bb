package bykops

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// orderControlPlane sorts the replacements of control-plane nodes, across their instance groups.
//
// Instances that never registered come first, then nodes that are NotReady or cordoned: no other may be replaced while
// they are there.
//
// The others follow by their addresses as text, in descending order. A control-plane node that still gossips resolves
// api.internal to all old addresses, in the ascending order in which protokube writes them (kOps v1.35.1,
// protokube/pkg/gossip/dns/hosts/hosts.go:178), and nobody updates that list during the roll. Its clients, such as
// Cilium, would wait 10 s at each terminated address before they try the next. In this order the first address works
// for as long as any node uses it.
func (e *Executor) orderControlPlane(ctx context.Context, w world, replacements []reconcile.Action) error {
	nodes := map[string]member{}
	for _, g := range w.groups(cluster.RoleControlPlane) {
		for _, i := range g.Existing() {
			nodes[i.ID] = member{Instance: i}
		}
		members, err := e.members(ctx, g)
		if err != nil && !errors.Is(err, errNoKube) { // a dry run may do without
			return err
		}
		for _, m := range members {
			nodes[m.ID] = m
		}
	}
	slices.SortStableFunc(replacements, func(a, b reconcile.Action) int { return replaceSooner(nodes[a.Node], nodes[b.Node]) })
	return nil
}

func replaceSooner(a, b member) int {
	rank := func(m member) int {
		switch {
		case m.node == nil:
			return 0
		case !m.ready():
			return 1
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Addr.String(), a.Addr.String()))
}
