package migratecmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preflight"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

// history is the state of a plan's run in the journal, before a command continues it. It has only local if the plan
// was never started.
type history struct {
	plan   plan.File
	status runstate.Status
	starts []journal.BegunDetail
	began  time.Time // zero if the run has no journal
	local  localFlags
}

// readHistory reads the status and earlier starts of a plan's run from its journal.
func readHistory(ctx context.Context, st store.Store, file plan.File) (h history, err error) {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	h.local = readLocalFlags(file)
	r, err := runstate.Read(ctx, st, file.Problem.Cluster, runstate.RunID(file))
	if errors.Is(err, store.ErrNotFound) {
		return h, nil
	}
	if err != nil {
		return h, err
	}
	h.plan = r.Plan
	if len(r.Entries) > 0 {
		h.began = r.Entries[0].Time
	}
	if h.status, err = r.Status(lock.State{}); err != nil {
		return h, err
	}
	h.starts, err = r.Starts()
	return h, err
}

// last returns the journal's record of the run's most recent start or resumption; zero if there is none.
func (h history) last() journal.BegunDetail {
	if len(h.starts) == 0 {
		return journal.BegunDetail{}
	}
	return h.starts[len(h.starts)-1]
}

// lastIn returns the journal's record of the run's last start in a direction, such as rollback; zero if there is none.
func (h history) lastIn(d journal.Direction) journal.BegunDetail {
	for _, b := range slices.Backward(h.starts) {
		if b.Direction == d {
			return b
		}
	}
	return journal.BegunDetail{}
}

// drivesTerraform reports whether the most recent start had --terraform.
func (h history) drivesTerraform() bool {
	return slices.ContainsFunc(h.last().Flags, func(f journal.Flag) bool { return f.Name == terraformFlag })
}

// isResume reports whether a run continues in the direction that it was stopped in.
func (h history) isResume(cfg reconcile.Config) bool {
	_, unfinished := h.status.Next()
	return unfinished && h.status.Pass.Direction == cfg.Direction
}

// endsImmediately reports whether a run will do nothing but report that it is paused or waits for approval.
func (h history) endsImmediately(cfg reconcile.Config) bool {
	return h.isResume(cfg) && !cfg.Wait && h.status.Control.Abort == nil && (h.status.IsAwaitingApproval() || h.status.Control.Paused != nil)
}

// canStartWithoutAPI reports whether a run may start with the API down: to abort, roll back or resume planned downtime.
func (h history) canStartWithoutAPI(api preflight.API, cfg reconcile.Config) bool {
	next, _ := h.status.Next()
	switch {
	case !api.Verified || !api.Down:
		return false
	case cfg.Direction != journal.Forward || h.status.Control.Abort != nil: // these may be what brings the API back
		return true
	}
	return h.isResume(cfg) && h.status.Begun && !cfg.Plan.Problem.Downtime(next.ID).IsZero()
}

// minutesLeft estimates how long a run takes from here. Undoing steps takes about as long as they did.
func (h history) minutesLeft(cfg reconcile.Config) (minutes int) {
	var steps []plan.Planned
	switch reached := h.status.Reached; {
	case h.isResume(cfg):
		steps = h.status.Pass.Steps[h.status.Pass.Done:]
	case cfg.Direction == journal.Forward:
		steps = cfg.Plan.Steps[reached:]
	case cfg.Direction == journal.Back:
		steps = cfg.Plan.Steps[min(cfg.To, reached):reached]
	}
	for _, s := range steps {
		minutes += s.Cost.Minutes
	}
	return minutes
}
