package replace

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// Cluster Autoscaler removes a node that has been underused for 10 minutes, and makes its group smaller. A new worker may wait longer than
// that for its pods, so it is marked while old workers are left. Nothing tells a successor from a worker that the autoscaler has added.

// mostMarks bounds how many Nodes are being changed at once.
const mostMarks = 10

// markSuccessors disables the scale-down of the new workers in a roll of workers. After a failure, the next observation tries again.
func (c *rollCluster) markSuccessors(ctx context.Context, groups []roll.Group, inv *inventory) {
	var unmarked []string
	hasOldWorkers := false
	for _, g := range groups {
		for _, i := range g.Instances {
			if g.ControlPlane || i.Node == nil {
				continue
			}

			hasOldWorkers = hasOldWorkers || i.Outdated
			if !i.Outdated && !i.Karpenter && !drain.HasScaleDownAnnotation(inv.nodes[i.ID]) {
				unmarked = append(unmarked, i.Node.Name)
			}
		}
	}
	if c.workers == nil || !hasOldWorkers || len(unmarked) == 0 || c.sup.CheckLock(ctx) != nil {
		return
	}

	const failure = "could not keep Cluster Autoscaler from removing a new worker: "
	if err := c.setSuccessorMarks(ctx, unmarked, true); err != nil && ctx.Err() == nil {
		if _, wasLogged := c.notChecked.LoadOrStore(failure, true); !wasLogged {
			c.sup.Log(failure + humanize.Line(err.Error()))
		}
	}
}

// unmarkIdleSuccessors follows a roll, however that has ended. A group with detached old workers keeps its marks: if it became smaller
// before the run goes on, their pods would have nowhere to go. The end of the run removes what a failure leaves.
func (r *roller) unmarkIdleSuccessors(ctx context.Context) {
	if r.ControlPlane {
		return
	}

	w, err := r.env.ObserveCloud(ctx) // a cleanup may have attached instances since the last observation
	if err != nil {
		return
	}

	var waiting []cloud.Instance
	for _, g := range w.GroupsOf(cluster.RoleNode) {
		if slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool { return i.Detached }) {
			waiting = append(waiting, g.Living()...)
		}
	}

	if err := r.replacer.unmarkSuccessors(ctx, waiting, r.sup.CheckLock); err != nil && ctx.Err() == nil {
		r.sup.Log(humanize.Line(err.Error()))
	}
}

// UnmarkNodes is that of [reconcile.NodeMarker].
func (r *Replacer) UnmarkNodes(ctx context.Context, checkLock func(context.Context) error) error {
	if r.env.Kube == nil {
		return nil
	}
	if err := r.unmarkSuccessors(ctx, nil, checkLock); err != nil {
		return err
	}

	return r.unmarkOldNodes(ctx, checkLock)
}

// unmarkOldNodes removes the taints that old nodes keep between two steps, and during a pause.
func (r *Replacer) unmarkOldNodes(ctx context.Context, checkLock func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, step.ObserveTimeout)
	defer cancel()

	if err := checkLock(ctx); err != nil {
		return err
	}
	if err := retry.Call(ctx, func() error { return r.uncordonAll(ctx) }); err != nil {
		return fmt.Errorf("old nodes may still have the taint %s: %w", drain.ScheduledTaint, err)
	}

	return nil
}

// unmarkSuccessors lets Cluster Autoscaler remove all marked workers again, except those that are still waiting.
func (r *Replacer) unmarkSuccessors(ctx context.Context, waiting []cloud.Instance, checkLock func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, step.ObserveTimeout)
	defer cancel()

	err := retry.Call(ctx, func() error {
		nodes, err := r.env.ListNodes(ctx)
		if err != nil {
			return err
		}

		stays := map[string]bool{}
		for _, i := range waiting {
			if n := nodes.ForInstance(i); n != nil {
				stays[n.Name] = true
			}
		}

		var marked []string
		for _, n := range nodes.All() {
			if drain.IsMarkedAsSuccessor(n) && !stays[n.Name] {
				marked = append(marked, n.Name)
			}
		}
		if len(marked) == 0 {
			return nil
		}

		if err := checkLock(ctx); err != nil {
			return retry.Permanent(err)
		}
		return r.setSuccessorMarks(ctx, marked, false)
	})
	if err != nil {
		return fmt.Errorf("scale-down may still be disabled for the nodes with the annotation %s: %w", drain.AnnotationSuccessor, err)
	}
	return nil
}

func (r *Replacer) setSuccessorMarks(ctx context.Context, nodes []string, isWaiting bool) error {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	var patches errgroup.Group
	patches.SetLimit(mostMarks)
	for _, name := range nodes {
		patches.Go(func() error { return drain.MarkSuccessor(ctx, r.env.Kube, name, isWaiting) })
	}

	return patches.Wait()
}
