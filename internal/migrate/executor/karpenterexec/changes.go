package karpenterexec

import (
	"context"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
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
		case updates:
			all = append(all, g.changes("allow no disruption while a node is outdated", "the nodeup script in spec.userData", false)...)
		case keeps:
			all = append(all, g.changes(unlabelDetail, unlabelDetail, true)...)
		default:
			all = append(all, step.NewChange(reconcile.Create, "NodeClaim", "for "+g.Name, "one for each new node"), step.NewChange(reconcile.Delete, "NodeClaim", "of "+g.Name, "one for each old node"))
			all = append(all, g.changes("allow disruption again, once no node is outdated", "", false)...)
		}
		if s.Reverts && !keeps && !k.oldKopsPrunes() {
			pools, classes := g.unusedGenerated()
			for kind, names := range map[string][]string{"NodePool": pools, "EC2NodeClass": classes} {
				for _, name := range names {
					all = append(all, step.NewChange(reconcile.Delete, kind, name, "which kOps 1.36 has generated, once no node is outdated"))
				}
			}
		}
	}
	return all, err
}

const unlabelDetail = "remove the label by which kOps prunes"

// changes returns an update of each NodePool and EC2NodeClass, or of those that kOps has generated. An empty detail leaves a kind out.
func (g group) changes(ofPools, ofClasses string, onlyGenerated bool) (all []reconcile.Change) {
	add := func(kind string, m karpenter.Metadata, detail string) {
		if detail != "" && (m.Generated() || !onlyGenerated) {
			all = append(all, step.NewChange(reconcile.Update, kind, m.Name, detail))
		}
	}
	for _, p := range g.Pools {
		add("NodePool", p.Metadata, ofPools)
	}
	for _, c := range g.Classes {
		add("EC2NodeClass", c.Metadata, ofClasses)
	}
	return all
}
