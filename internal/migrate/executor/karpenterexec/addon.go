package karpenterexec

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
)

// kOps 1.36 generates an EC2NodeClass and a NodePool only for the instance groups that an update is limited to
// (v1.36.2:upup/pkg/fi/cloudup/template_functions_karpenter.go:174, apply_cluster.go:421), and prunes all others that have its
// labels (bootstrapchannelbuilder/pruning.go:63). An update of only the control plane would thus delete a NodePool, and with it all
// its nodes at once. So the objects lose one of the labels first. kOps's next update of the workers puts it back.

const managedByLabel = "app.kubernetes.io/managed-by"

// withGeneratedObjectsKept makes the restore of the control plane exempt kOps's own Karpenter objects from pruning first.
func (k adapter) withGeneratedObjectsKept(actions []reconcile.Action) []reconcile.Action {
	if !k.oldKopsPrunes() {
		return actions
	}
	for n := range actions {
		a, runKops := &actions[n], actions[n].Do
		if a.ID != "restore" {
			continue
		}
		a.Timeout += changeTimeout
		a.Do = func(ctx context.Context, logf func(string)) error {
			if err := k.exemptFromPruning(ctx, logf); err != nil { // the control plane may be down, and this is how it comes back
				logf("kOps may prune its NodePools: " + humanize.Line(err.Error()))
			}
			return runKops(ctx, logf)
		}
	}
	return actions
}

// oldKopsPrunes reports whether the previous kOps manages NodePools and EC2NodeClasses.
func (k adapter) oldKopsPrunes() bool {
	return k.env.OldKops != nil && generatesKarpenterObjects(k.env.OldKops.Version)
}

// generatesKarpenterObjects reports whether a kOps version creates NodePools and EC2NodeClasses; true if unparsable.
func generatesKarpenterObjects(kopsVersion string) bool {
	release, err := kops.ParseRelease(kopsVersion)
	return err != nil || release.Has(kops.KarpenterObjects)
}

func (k adapter) exemptFromPruning(ctx context.Context, logf func(string)) error {
	unlabel := map[string]any{"metadata": map[string]any{"labels": map[string]any{managedByLabel: nil}}}
	return k.eachGroup(ctx, "exempt Karpenter's objects from pruning", func(ctx context.Context, g group) error {
		keep := func(collection, kind string, m karpenter.Metadata) error {
			if !m.Generated() || m.Labels[managedByLabel] == "" {
				return nil
			}
			logf(fmt.Sprintf("removing the label %s from %s %s, which kOps would prune", managedByLabel, kind, m.Name))
			return k.patch(ctx, collection, m.Name, unlabel)
		}
		for _, p := range g.Pools {
			if err := keep(karpenter.NodePoolsPath, "NodePool", p.Metadata); err != nil {
				return err
			}
		}
		for _, c := range g.Classes {
			if err := keep(karpenter.NodeClassesPath, "EC2NodeClass", c.Metadata); err != nil {
				return err
			}
		}
		return nil
	})
}

// unwantedGenerated returns the names of kOps's own objects that a rollback to before 1.36 deletes, because that kOps does not
// prune them.
func (g group) unwantedGenerated(rollback bool) (pools, classes []string) {
	if !rollback || g.Template.Boot == nil || generatesKarpenterObjects(g.Template.Boot.KopsVersion) {
		return nil, nil
	}
	return g.unusedGenerated()
}

// unusedGenerated returns the names of kOps's own objects that the group can do without. A NodePool that has nodes stays, with its class:
// deleting it would drain them all at once.
func (g group) unusedGenerated() (pools, classes []string) {
	var left karpenter.Objects
	for _, p := range g.Pools {
		switch {
		case !p.Generated() || g.HasClaims(p):
			left.Pools = append(left.Pools, p)
		case p.DeletionTimestamp == "":
			pools = append(pools, p.Name)
		}
	}
	// Objects that the operator has handed over to kOps are the only ones of their group.
	if !slices.ContainsFunc(left.Pools, func(p karpenter.NodePool) bool { return !p.Generated() }) {
		return nil, nil
	}
	for _, c := range g.Classes {
		if c.Generated() && c.DeletionTimestamp == "" && !left.InUse(c) {
			classes = append(classes, c.Name)
		}
	}
	return pools, classes
}

func (k adapter) deleteUnwantedGenerated(ctx context.Context, g group, rollback bool, logf func(string)) error {
	pools, classes := g.unwantedGenerated(rollback)
	for _, name := range pools {
		if err := k.delete(ctx, karpenter.NodePoolsPath, name); err != nil {
			return err
		}
		logf("deleted NodePool " + name + ", which kOps 1.36 had generated")
	}
	for _, name := range classes {
		if err := k.delete(ctx, karpenter.NodeClassesPath, name); err != nil {
			return err
		}
		logf("deleted EC2NodeClass " + name + ", which kOps 1.36 had generated")
	}
	return nil
}
