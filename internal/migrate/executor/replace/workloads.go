package replace

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// newWatch returns what follows the pods that a roll evicts.
func (r *Replacer) newWatch(sup reconcile.Supervisor, o roll.Options) *workload.Watch {
	record := r.env.RunRecord("evictions.json", "Muster does not wait for the pods that it has evicted so far")
	return workload.NewWatch(workload.Config{
		Client: r.env.Kube, Ignores: r.IgnoresPod, GiveUp: sup.GiveUp, Log: sup.Note,
		ControlPlane: o.ControlPlane, Rollback: o.Rollback, MinReady: o.MinReady, Timeout: r.DrainWithin, JoinTimeout: o.JoinTimeout,
		Load: func(ctx context.Context, value any) error { return r.env.ReadJSON(ctx, record, value) },
		Save: func(ctx context.Context, value any) error {
			if err := sup.CheckLock(ctx); err != nil {
				return err
			}
			return r.env.WriteJSON(ctx, record, value)
		},
	})
}

// watchPods returns the workloads that miss evicted pods. It journals whether one is stuck, so that a stop is urgent even if this process
// is killed.
func (c *rollCluster) watchPods(ctx context.Context, s roll.Snapshot, pods []workload.Pod) ([]roll.Absence, error) {
	absences, err := c.watch.Observe(ctx, s, pods)
	if err != nil {
		return nil, err
	}

	c.absences = absences
	isDown := slices.ContainsFunc(absences, func(a roll.Absence) bool { return a.Stuck && !a.KeptAllPods })
	return absences, reconcile.RecordState(c.sup.Recording(ctx), runstate.WorkloadDown, isDown)
}
