package question

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

const storeTimeout = time.Minute

// MissingBackup says why etcd could not be restored if a step of a plan went wrong, and how to get a backup. why is empty if there is a
// recent backup, or the step does not replace the control plane. What cannot be read counts as missing.
func MissingBackup(ctx context.Context, st store.Store, file plan.File, step plan.Planned) (why, fix string) {
	if step.ID.Replaces() != cluster.RoleControlPlane || file.Problem.Via == plan.Lab {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	seen, err := observe.ReadStore(ctx, st, file.Problem.Cluster)
	if err != nil {
		return "the backups of etcd could not be read: " + humanize.Line(err.Error()), "try again"
	}
	return seen.MissingBackup(ctx, st, file.KopsVersion())
}

// DespiteMissingBackup asks whether a step is to be approved although [MissingBackup] has an answer, and records a yes for the run. If it
// cannot ask, it warns and returns true: the run looks for a backup again before the step, and stops without one.
func DespiteMissingBackup(ctx context.Context, s console.Streams, st store.Store, file plan.File, step plan.Planned) (agreed bool, _ error) {
	why, fix := MissingBackup(ctx, st, file, step)
	if why == "" {
		return true, nil
	}
	if !CanAsk(s) {
		console.Warnf(s.Err, "the run of %s may stop before step %d, because %s; see: muster explain MU712", console.Cell(file.Problem.Cluster), step.Number, console.Cell(why))
		return true, nil
	}

	fmt.Fprintf(s.Err, "\nIf a volume of %s is lost during step %d, its data may be gone for good, because %s.\nTo get a backup, %s\nMore: muster explain MU712\n",
		console.Cell(file.Problem.Cluster), step.Number, console.Cell(why), fix)
	before, err := currentPass(ctx, st, file)
	if err != nil {
		return false, err
	}
	if agreed, err := Confirm(ctx, s, "Replace the control plane without a backup?"); !agreed {
		return false, err
	}

	now, err := currentPass(ctx, st, file)
	if err != nil {
		return false, err
	}
	if now != before {
		return false, console.Refusef("the run of %s was rolled back or aborted while the question was open, so nothing was approved", console.Cell(file.Problem.Cluster))
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	answer := runstate.Request{By: lock.Self(), At: time.Now().UTC().Truncate(time.Second)}
	err = runstate.UpdateControl(ctx, st, file.Problem.Cluster, runstate.RunID(file), func(c *runstate.Control) { c.AllowWithoutBackup(now, step, answer) })
	return err == nil, err
}

// currentPass returns the number of the migration, rollback or abort to which an approval applies.
func currentPass(ctx context.Context, st store.Store, file plan.File) (int, error) {
	h, err := runner.ReadHistory(ctx, st, file)
	return max(1, h.Status.Pass.Number), err
}
