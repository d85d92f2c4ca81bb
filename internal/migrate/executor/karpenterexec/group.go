package karpenterexec

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// group is an instance group that Karpenter manages, with its objects in the cluster.
type group struct {
	cloud.Group
	karpenter.Objects
	script string // the nodeup script in the state store
}

func hasKarpenterGroup(w step.Snapshot) bool {
	return slices.ContainsFunc(w.Cloud.Groups, func(g cloud.Group) bool { return g.Karpenter })
}

// groups completes an observation with Karpenter's objects.
func (k adapter) groups(ctx context.Context, w step.Snapshot) (groups []group, err error) {
	if k.env.Kube == nil {
		return nil, step.ErrNoKube
	}
	objects, err := karpenter.ReadWithClaims(ctx, k.get)
	if err != nil {
		return nil, err
	}
	for _, g := range w.Cloud.Groups {
		if !g.Karpenter {
			continue
		}
		script, err := w.NodeupScript(g.Name)
		if err != nil {
			return nil, err
		}
		groups = append(groups, group{g, objects.Of(g.Name), script})
	}
	return groups, nil
}

// eachGroup observes the cluster, and calls change for each group. It starts over while change fails, such as for an
// object that Karpenter has changed meanwhile.
func (k adapter) eachGroup(ctx context.Context, what string, change func(context.Context, group) error) error {
	if k.env.Kube == nil {
		return step.ErrNoKube
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return k.env.PollUntilDone(ctx, what, func(ctx context.Context) (string, error) {
		w, err := k.env.Observe(ctx)
		if err != nil {
			return "", err
		}
		groups, err := k.groups(ctx, w)
		for _, g := range groups {
			if err := change(ctx, g); err != nil {
				return "", err
			}
		}
		return "", err
	})
}

// staleClasses returns the EC2NodeClasses that have another nodeup script than the state store.
func (g group) staleClasses() []karpenter.NodeClass {
	return slices.DeleteFunc(slices.Clone(g.Classes), func(c karpenter.NodeClass) bool {
		_, recognized := c.WithScript(g.script)
		return c.HasScript(g.script) || c.DeletionTimestamp != "" || !recognized && !g.InUse(c)
	})
}

// hasStaleEC2NodeClass reports whether an EC2NodeClass has another nodeup script than the state store.
func (g group) hasStaleEC2NodeClass() bool { return len(g.staleClasses()) > 0 }

// unpausedPool returns a NodePool in which Karpenter is free to replace an outdated node.
func (g group) unpausedPool() (karpenter.NodePool, bool) {
	for _, i := range g.Living() {
		claim, _ := g.ClaimOf(i.ID)
		if pool, ok := g.PoolOf(claim); ok && step.IsOutdated(i) && !pool.Paused() {
			return pool, true
		}
	}
	return karpenter.NodePool{}, false
}

// needsUpdate reports whether the group has a stale EC2NodeClass, or an outdated node in a NodePool that is not paused.
func (g group) needsUpdate() bool {
	_, unpaused := g.unpausedPool()
	return unpaused || g.hasStaleEC2NodeClass()
}

// isUpToDate reports whether Karpenter would find nothing drifted.
func (g group) isUpToDate() bool {
	return !g.hasStaleEC2NodeClass() && !slices.ContainsFunc(g.Living(), step.IsOutdated)
}

// needsCleanUp reports whether an up-to-date group has a paused NodePool, or generated objects that a rollback deletes.
func (g group) needsCleanUp(rollback bool) bool {
	pools, classes := g.unwantedGenerated(rollback)
	return g.isUpToDate() && (slices.ContainsFunc(g.Pools, karpenter.NodePool.HasPauseAnnotation) || len(pools)+len(classes) > 0)
}
