package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/roll"
	"github.com/muster-dev/muster/internal/migrate/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

// newWatch returns what follows the pods that a roll evicts.
func (r *Replacer) newWatch(sup reconcile.Supervisor, o roll.Options) *workload.Watch {
	record := r.env.RunRecord("evictions.json", "Muster does not wait for the pods that it has evicted so far")
	return workload.NewWatch(workload.Config{
		Client: r.env.Kube, Ignores: r.IgnoresPod, GiveUp: sup.GiveUp, Log: sup.Log,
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

// cleanupReserve is what is left of a cleanup's time when it stops waiting for pods.
const cleanupReserve = 30 * time.Second

// putPodsBack returns the evicted pods that are stuck to their old nodes, which are open again, and waits until they are ready. It returns
// a note on the result; empty if no pod was stuck.
func (r *roller) putPodsBack(ctx context.Context) (note string, _ error) {
	if !slices.ContainsFunc(r.cluster.absences, func(a roll.Absence) bool { return a.Stuck }) {
		return "", nil
	}
	if err := r.env.PollUntilDone(ctx, "put the evicted pods back", func(ctx context.Context) (string, error) {
		_, err := r.cluster.Observe(ctx)
		return "", err
	}); err != nil {
		return "", err
	}

	returning, err := r.cluster.watch.PutBack(ctx)
	if len(returning) == 0 {
		return "", err
	}
	r.awaitReturn(ctx, returning)

	var back, down []string
	for _, name := range lists.Union(nil, returning) {
		if a, isAbsent := lists.Find(r.cluster.absences, func(a roll.Absence) bool { return a.Subject == name }); isAbsent {
			down = append(down, a.String())
		} else {
			back = append(back, name)
		}
	}
	if len(down) > 0 {
		return "not back yet: " + describeFirst(down), err
	}
	return "Muster has put back the pods of " + describeFirst(back) + ", and they are ready again", err
}

// awaitReturn observes the cluster until some workloads have their pods again, or waiting is of no use. An operator who interrupts the
// run, or rolls it back, does not want to wait for a slow start.
func (r *roller) awaitReturn(ctx context.Context, workloads []string) {
	began := time.Now()
	deadline, hasDeadline := ctx.Deadline()
	if hasDeadline {
		deadline = deadline.Add(-cleanupReserve)
	} else {
		deadline = began.Add(r.replacer.DrainWithin)
	}
	const subject = "return"
	defer r.sup.Awaiting(roll.Wait{Subject: subject})

	for time.Now().Before(deadline) && ctx.Err() == nil {
		if _, err := r.cluster.Observe(ctx); err == nil {
			a, waits := lists.Find(r.cluster.absences, func(a roll.Absence) bool { return !a.Lasting && slices.Contains(workloads, a.Subject) })
			if !waits {
				return
			}
			r.sup.Awaiting(roll.Wait{Subject: subject, What: a.String(), Since: began, Until: deadline})
		}

		if r.isInAHurry() && time.Since(began) >= briefWait {
			return
		}
		select {
		case <-time.After(r.env.Poll):
		case <-ctx.Done():
		}
	}
}

// briefWait is enough for most pods to start on a node that has their image.
const briefWait = 45 * time.Second

// isInAHurry reports whether the cleanup follows an interrupt, or precedes a rollback.
func (r *roller) isInAHurry() bool {
	select {
	case <-r.interrupted:
		return true
	default:
		return r.interrupted == nil
	}
}

// describeFirst joins the first three items, and counts the rest.
func describeFirst(items []string) string {
	const most = 3
	if len(items) > most {
		return fmt.Sprintf("%s; and %s more", strings.Join(items[:most], "; "), humanize.Thousands(len(items)-most))
	}
	return strings.Join(items, "; ")
}
