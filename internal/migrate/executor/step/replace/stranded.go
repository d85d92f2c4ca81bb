package replace

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// A roll attaches a detached, up-to-date worker in place of an outdated one. If the group has lost that one and cannot launch another,
// the detached worker is stranded: it would run on outside Auto Scaling.

// mayHaveStranded reports whether a step has to leave all workers of a group inside it.
func (r *Replacer) mayHaveStranded(s plan.Planned, g cloud.Group) bool {
	replacesAllWorkers := s.ID.Replaces() == cluster.RoleNode && !s.ID.IsCanary()
	isScalingGroup := r.env.OnAWS() && g.ID != "" && !g.Karpenter

	return replacesAllWorkers && isScalingGroup
}

// strandedWorkers returns the detached workers of a group in which nothing is left to replace. The group has a place for each, since
// one without a place would have to be replaced.
func (r *Replacer) strandedWorkers(s plan.Planned, g cloud.Group) (ids []string) {
	hasWorkLeft := len(g.Replacing) > 0 || len(r.env.InstancesToReplace(s, g)) > 0
	if !r.mayHaveStranded(s, g) || hasWorkLeft {
		return nil
	}

	for _, i := range g.Living() {
		if i.Detached {
			ids = append(ids, i.ID)
		}
	}

	return ids
}

// attachStrandedWorkers ends a roll that has succeeded. It also restores the sizes of a group for which an earlier process was doing so.
func (r *roller) attachStrandedWorkers(ctx context.Context) error {
	for _, g := range r.run.Last().GroupsOf(cluster.RoleNode) {
		if !r.replacer.mayHaveStranded(r.run.Step, g) {
			continue
		}
		if err := r.sup.CheckLock(ctx); err != nil {
			return err
		}
		if err := retry.Call(ctx, func() error { return r.env.Machines.RestoreSize(ctx, g.ID, nil) }); err != nil {
			return err
		}

		stranded := r.replacer.strandedWorkers(r.run.Step, g)
		if len(stranded) == 0 {
			continue
		}

		r.sup.Log(fmt.Sprintf("attaching %s to %s again", humanize.FirstFew(stranded, ", "), g.Name))
		if err := r.Cloud.Attach(ctx, g.Name, stranded, nil, nil); err != nil {
			return err
		}
	}

	return nil
}
