package replace

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

const (
	// briefWait is enough for most pods to start, or to show why they cannot.
	briefWait = time.Minute
	// cleanupReserve is what is left of a cleanup's time when it stops waiting for pods.
	cleanupReserve = 30 * time.Second
)

// putPodsBack follows the evicted pods after a roll has ended early, and its old nodes are open again. It returns those that are stuck to
// their old nodes, and waits until they are ready. It returns a note on the result; empty if all pods came back by themselves.
func (r *roller) putPodsBack(ctx context.Context) (note string, err error) {
	began := time.Now()
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = began.Add(reconcile.RollCleanupTimeout)
	}
	deadline = deadline.Add(-cleanupReserve)

	const subject = "evicted pods"
	defer r.sup.Awaiting(roll.Wait{Subject: subject})

	var tried, returning []string
	for briefUntil := began.Add(briefWait); len(r.missingPods()) > 0; {
		if _, unobserved := r.cluster.Observe(ctx); unobserved == nil {
			if stuck := lists.Union(tried, r.stuckWorkloads()); len(stuck) > len(tried) {
				moved, failed := r.cluster.watch.PutBack(ctx)
				tried, returning, err = stuck, lists.Union(returning, moved), errors.Join(err, failed)
				briefUntil = time.Now().Add(briefWait)
			}
		}

		// Only for the pods that it has put back does Muster sit out a slow start.
		isOnItsWay := func(a roll.Absence) bool { return slices.Contains(returning, a.Subject) }
		awaited, isReturning := lists.Find(r.missingPods(), isOnItsWay)
		until := deadline
		if !isReturning || awaited.Lasting || r.isInAHurry() {
			until = briefUntil
		}
		if len(r.missingPods()) == 0 || !time.Now().Before(until) || !time.Now().Before(deadline) || ctx.Err() != nil {
			break
		}

		r.sup.Awaiting(roll.Wait{Subject: subject, What: r.missingPods()[0].String(), Since: began, Until: until})
		select {
		case <-time.After(r.env.Poll):
		case <-ctx.Done():
		}
	}

	return describeReturn(returning, r.missingPods()), err
}

// missingPods returns the workloads that missed evicted pods at the latest observation.
func (r *roller) missingPods() []roll.Absence {
	return slices.DeleteFunc(slices.Clone(r.cluster.absences), func(a roll.Absence) bool { return a.KeptAllPods })
}

func (r *roller) stuckWorkloads() (names []string) {
	for _, a := range r.missingPods() {
		if a.Stuck {
			names = append(names, a.Subject)
		}
	}
	return names
}

// isInAHurry reports whether the cleanup follows an interrupt, or precedes a rollback.
func (r *roller) isInAHurry() bool {
	select {
	case <-r.interrupted:
		return true
	default:
		return r.interrupted == nil
	}
}

// describeReturn says which of the workloads that were put back have their pods again, and which workloads still miss some.
func describeReturn(returning []string, missing []roll.Absence) string {
	back := slices.DeleteFunc(returning, func(name string) bool {
		return slices.ContainsFunc(missing, func(a roll.Absence) bool { return a.Subject == name })
	})

	var parts []string
	if len(back) > 0 {
		parts = append(parts, "Muster has put back the pods of "+humanize.FirstFew(back, ", ")+" since then, and they are ready again")
	}
	if len(missing) > 0 {
		parts = append(parts, "not back yet: "+humanize.FirstFew(lists.Map(missing, roll.Absence.String), "; "))
	}
	return strings.Join(parts, "; ")
}
