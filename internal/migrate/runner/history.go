package runner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// History is a plan, and the state of its run in the journal before a command continues it. It has only the plan if that was never
// started.
type History struct {
	Plan   plan.File
	Status runstate.Status
	Starts []journal.BegunDetail
	Began  time.Time
	// Journal has the entries from which the other fields follow.
	Journal []journal.Entry
	Position
}

// A Position changes with everything that a process does to a cluster's runs.
type Position struct {
	// Runs counts the cluster's runs, and Entries those of this run's journal.
	Runs, Entries int
}

// CountRuns returns [Position.Runs].
func CountRuns(ctx context.Context, st store.Store, name string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	ids, err := runstate.Runs(ctx, st, name)
	return len(ids), err
}

// ReadHistory reads the history of a plan's run.
func ReadHistory(ctx context.Context, st store.Store, file plan.File) (History, error) {
	runs, err := CountRuns(ctx, st, file.Problem.Cluster)
	if err != nil {
		return History{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	record, err := runstate.Read(ctx, st, file.Problem.Cluster, runstate.RunID(file))
	if errors.Is(err, store.ErrNotFound) {
		return History{Plan: file, Runs: runs}, nil
	}
	if err != nil {
		return History{}, err
	}

	record.Plan = file
	return HistoryOf(record, runs)
}

// HistoryOf returns the history of a run that has been read, when the cluster had a number of runs.
func HistoryOf(record runstate.Record, runs int) (h History, err error) {
	h.Plan, h.Journal, h.Position = record.Plan, record.Entries, Position{runs, len(record.Entries)}
	if len(record.Entries) > 0 {
		h.Began = record.Entries[0].Time
	}

	h.Status, err = record.Status(lock.State{})
	if err != nil {
		return h, err
	}

	h.Starts, err = record.Starts()
	return h, err
}

// Journal returns the entries that the run had when it was opened.
func (r *Runner) Journal() []journal.Entry { return r.request.History.Journal }

// Last returns the journal's record of the run's most recent start or resumption; zero if there is none.
func (h History) Last() journal.BegunDetail {
	if len(h.Starts) == 0 {
		return journal.BegunDetail{}
	}
	return h.Starts[len(h.Starts)-1]
}

// LastIn returns the journal's record of the run's last start in a direction, such as rollback; zero if there is none.
func (h History) LastIn(d journal.Direction) journal.BegunDetail {
	for _, b := range slices.Backward(h.Starts) {
		if b.Direction == d {
			return b
		}
	}
	return journal.BegunDetail{}
}

// DrivesTerraform reports whether the most recent start had --terraform.
func (h History) DrivesTerraform() bool {
	return runstate.HasTerraformFlag(h.Last())
}

// isResume reports whether a run continues in the direction that it was stopped in.
func (q Request) isResume() bool {
	_, unfinished := q.History.Status.Next()
	return unfinished && q.History.Status.Pass.Direction == q.Direction
}

// endsImmediately reports whether a run will do nothing but report that it is paused or waits for approval. A caller that
// asks for approvals may bring one with its [Consent].
func (q Request) endsImmediately() bool {
	at := q.History.Status
	waits := at.IsAwaitingApproval() || at.Control.Paused != nil
	return q.isResume() && waits && !q.Wait && !q.EndForApproval && at.Control.Abort == nil
}

// canStartWithoutAPI reports whether a run may start with the API down: to abort, roll back or resume planned downtime.
func (q Request) canStartWithoutAPI(api preflight.API) bool {
	if !api.Verified || !api.Down {
		return false
	}

	at := q.History.Status
	undoesRun := q.Direction != journal.Forward || at.Control.Abort != nil
	if undoesRun { // which may be what brings the API back
		return true
	}

	next, _ := at.Next()
	resumesStep := q.isResume() && at.Begun
	return resumesStep && !q.History.Plan.Problem.Downtime(next.ID).IsZero()
}

// stepsLeft returns the steps that a run has yet to do, or to undo.
func (q Request) stepsLeft() []plan.Planned {
	at := q.History.Status
	switch {
	case q.isResume():
		return at.Pass.Steps[at.Pass.Done:]
	case q.Direction == journal.Forward:
		return q.History.Plan.Steps[at.Reached:]
	}
	return q.StepsToUndo()
}

// minutesLeft estimates how long a run takes from here. Undoing steps takes about as long as they did.
func (q Request) minutesLeft() (minutes int) {
	for _, s := range q.stepsLeft() {
		minutes += s.Cost.Minutes
	}
	return minutes
}

// StepsToUndo returns the steps of the plan that a rollback undoes; none for another direction.
func (q Request) StepsToUndo() []plan.Planned {
	if q.Direction != journal.Back {
		return nil
	}
	reached := q.History.Status.Reached
	return q.History.Plan.Steps[min(q.To, reached):reached]
}

// isFirstStep reports whether the run has steps, and has begun none of them.
func (q Request) isFirstStep() bool {
	at := q.History.Status
	return len(q.History.Plan.Steps) > 0 && at.Over == "" && at.Reached == 0 && !at.Begun
}
