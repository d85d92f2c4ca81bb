package replace

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/check/census"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// newWatch returns what moves the pods of a roll, and sets what measures their outages.
func (c *rollCluster) newWatch(o roll.Options) *workload.Watch {
	record, sup := c.env.Evictions(), c.sup
	c.outages = census.New(c.env).NewMeter()

	config := workload.Config{
		Rules: workload.Rules{
			Ignores: c.Ignores, AcceptsLoss: c.AcceptsLoss, ControlPlane: o.ControlPlane, Canary: o.Canary, Rollback: o.Rollback,
			MinReady: o.MinReady, Timeout: c.DrainWithin, JoinTimeout: o.JoinTimeout,
		},
		Client: c.env.Kube, Controls: c.controls, Began: c.env.Began, GiveUp: sup.GiveUp, Log: sup.Note,
		RecordStops: func(ctx context.Context, reasons map[string]string) error {
			if err := c.outages.ExpectEvictions(sup.Recording(ctx), slices.Collect(maps.Keys(reasons))); err != nil {
				return err
			}
			return reconcile.RecordStoppingPods(sup.Recording(ctx), reasons)
		},
		Load: func(ctx context.Context, value any) error { return c.env.ReadJSON(ctx, record, value) },
		Save: func(ctx context.Context, value any) error {
			if err := sup.CheckLock(ctx); err != nil {
				return err
			}
			return c.env.WriteJSON(ctx, record, value)
		},
	}
	if c.workers != nil {
		config.AllowsEviction = c.workers.guard.TryEviction
	}

	return workload.NewWatch(config)
}

// watchPods returns the workloads whose pods are moving. It journals whether one lacks pods and is stuck, so that a stop is urgent even if
// this process is killed.
func (c *rollCluster) watchPods(ctx context.Context, s roll.Snapshot, pods []workload.Pod) ([]roll.Absence, error) {
	if err := c.outages.Observe(c.sup.Recording(ctx), s, pods); err != nil {
		return nil, err
	}

	absences, err := c.watch.Observe(ctx, s, pods)
	if err != nil {
		return nil, err
	}

	isDown := slices.ContainsFunc(absences, func(a roll.Absence) bool { return a.Stuck && a.LacksPods })
	return absences, reconcile.RecordState(c.sup.Recording(ctx), runstate.WorkloadDown, isDown)
}

// cleanUpPods undoes the moves of a roll that has ended early, and tells the supervisor how that leaves the workloads. The arguments are
// those of a [workload.Cleanup].
func (r *roller) cleanUpPods(ctx context.Context, failed []roll.Absence, observe func(context.Context) error) error {
	const subject = "evicted pods"
	defer r.sup.Awaiting(roll.Wait{Subject: subject})

	began := time.Now()
	left, err := r.cluster.watch.CleanUp(ctx, workload.Cleanup{
		Failed: failed, Observe: observe, Poll: r.env.Poll / 2,
		Awaiting: func(what string, until time.Time) {
			r.sup.Awaiting(roll.Wait{Subject: subject, What: what, Since: began, Until: until})
		},
	})
	r.sup.LeaveWorkloads(left)

	return err
}
