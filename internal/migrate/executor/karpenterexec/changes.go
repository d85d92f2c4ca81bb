package karpenterexec

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// changes lists what [adapter.amend] and the replacement of workers change in Karpenter's objects.
func (k adapter) changes(ctx context.Context, w step.Snapshot, s plan.Planned) (all []reconcile.Change, _ error) {
	updates, replaces := k.env.UpdatesWorkers(s), s.ID.Replaces() == cluster.RoleNode
	keeps := s.ID.Restores() == cluster.RoleControlPlane && k.oldKopsPrunes()
	if !hasKarpenterGroup(w) || k.env.Kube == nil || !updates && !replaces && !keeps {
		return nil, nil
	}
	groups, err := k.groups(ctx, w)
	if keeps && err != nil { // as the step does: the control plane may be down
		return nil, nil
	}
	for _, g := range groups {
		switch {
		case keeps:
			all = append(all, g.exemptionChanges()...)
		case updates:
			all = append(all, g.poolChanges(s, "allow no disruption while a node is outdated")...)
			all = append(all, g.classChanges(s.Reverts && !k.oldKopsPrunes())...)
		default:
			all = append(all, g.poolChanges(s, "allow disruption again, if no node is outdated")...)
			all = append(all,
				step.NewChange(reconcile.Create, "NodeClaim", "for "+g.Name, "one for each new node"),
				step.NewChange(reconcile.Delete, "NodeClaim", "of "+g.Name, "one for each old node"))
		}
		if s.Reverts && !k.oldKopsPrunes() {
			pools, classes := g.unusedGenerated()
			const detail = "which kOps 1.36 has generated, if no node is outdated"
			all = slices.Concat(all, changesOf(reconcile.Delete, "NodePool", pools, detail), changesOf(reconcile.Delete, "EC2NodeClass", classes, detail))
		}
	}
	return all, err
}

// poolChanges returns an update of each NodePool. A migration also has the one that kOps 1.36 generates, with the group's name.
func (g group) poolChanges(s plan.Planned, detail string) []reconcile.Change {
	names := lists.Map(g.Pools, func(p karpenter.NodePool) string { return p.Name })
	if !s.Reverts {
		names = lists.Union(names, []string{g.Name})
	}
	return changesOf(reconcile.Update, "NodePool", names, detail)
}

// classChanges returns an update of each EC2NodeClass. kOps updates those that it has generated, unless it is too old to know them.
func (g group) classChanges(alsoGenerated bool) []reconcile.Change {
	var names []string
	for _, c := range g.Classes {
		if alsoGenerated || !c.Generated() {
			names = append(names, c.Name)
		}
	}
	return changesOf(reconcile.Update, "EC2NodeClass", names, "the nodeup script in spec.userData")
}

// exemptionChanges lists what [adapter.exemptFromPruning] changes.
func (g group) exemptionChanges() (all []reconcile.Change) {
	add := func(kind string, m karpenter.Metadata) {
		if m.Generated() {
			all = append(all, step.NewChange(reconcile.Update, kind, m.Name, "remove the label by which kOps prunes"))
		}
	}
	for _, p := range g.Pools {
		add("NodePool", p.Metadata)
	}
	for _, c := range g.Classes {
		add("EC2NodeClass", c.Metadata)
	}
	return all
}

func changesOf(verb reconcile.Verb, kind string, names []string, detail string) []reconcile.Change {
	return lists.Map(names, func(name string) reconcile.Change { return step.NewChange(verb, kind, name, detail) })
}
