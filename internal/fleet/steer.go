package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Pause prevents clusters from starting. [Fleet.Run] propagates the pause to those in progress.
func (f Fleet) Pause(ctx context.Context, w runstate.Request) error {
	return f.updateControl(ctx, func(c *Control) { c.Paused = &w })
}

// Resume ends a pause of the fleet. Clusters that were paused individually stay paused.
func (f Fleet) Resume(ctx context.Context) error {
	return f.updateControl(ctx, func(c *Control) { c.Paused = nil })
}

// fleetPauseAuthor is the author of the pauses that a fleet sets on its clusters and later removes.
const fleetPauseAuthor = "muster fleet"

// propagatePause pauses a cluster for the fleet's reason why, or resumes it if why is empty. It leaves a pause by the
// operator alone.
func (f Fleet) propagatePause(ctx context.Context, s ClusterStatus, why string) error {
	if s.Phase == wave.Paused || (s.run.Control.Paused != nil) == (why != "") {
		return nil
	}
	return f.updateRunControl(ctx, s, func(c *runstate.Control) {
		switch {
		case c.Paused != nil && c.Paused.By != fleetPauseAuthor:
		case why == "":
			c.Paused = nil
		default:
			c.Paused = &runstate.Request{By: fleetPauseAuthor, At: time.Now().UTC().Truncate(time.Second), Why: why}
		}
	})
}

// recordShare records in a cluster's run how many workers the fleet's budget counts for it, so that the cluster's limit
// is not raised by accident.
func (f Fleet) recordShare(ctx context.Context, s ClusterStatus) error {
	share := runstate.FleetShare{ID: f.Short(), Workers: s.cluster.Plan.Problem.MaxWorkersAway()}
	if was := s.run.Control.Fleet; f.Budget.NodesAway == 0 || was != nil && *was == share {
		return nil
	}
	return f.updateRunControl(ctx, s, func(c *runstate.Control) { c.Fleet = &share })
}

// updateRunControl changes the stored pause, approvals and other operator requests of one cluster's migration.
func (f Fleet) updateRunControl(ctx context.Context, s ClusterStatus, change func(*runstate.Control)) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return runstate.UpdateControl(ctx, f.Stores[s.cluster.State], s.Name, runstate.RunID(s.cluster.Plan), change)
}

// An Objection returns why a step of a cluster's plan is not to be approved, or nil.
type Objection func(store.Store, plan.File, plan.Planned) error

// Approve approves the step that a cluster waits at or, with ahead, all of its remaining steps that need approval. It returns
// those steps. An objection to any step keeps it from approving any.
func (f Fleet) Approve(ctx context.Context, s ClusterStatus, ahead bool, w runstate.Request, object Objection) ([]plan.Planned, error) {
	steps := s.stepsToApprove()
	if !ahead {
		steps = slices.DeleteFunc(steps, func(step plan.Planned) bool { return s.Phase != wave.AwaitingApproval || step.Number != s.Done+1 })
	}
	for _, step := range steps {
		if err := object(f.Stores[s.cluster.State], s.cluster.Plan, step); err != nil {
			return nil, err
		}
	}
	return steps, f.changeApprovals(ctx, s, steps, func(c *runstate.Control, step plan.Planned) { c.Approve(s.passNumber(), step, w) })
}

// Withdraw withdraws the approvals of a cluster's steps that have not started, and returns those steps.
func (f Fleet) Withdraw(ctx context.Context, s ClusterStatus) ([]plan.Planned, error) {
	steps := s.approvedSteps()
	return steps, f.changeApprovals(ctx, s, steps, func(c *runstate.Control, step plan.Planned) { c.Withdraw(s.passNumber(), step) })
}

func (f Fleet) changeApprovals(ctx context.Context, s ClusterStatus, steps []plan.Planned, change func(*runstate.Control, plan.Planned)) error {
	if s.Phase == wave.Unknown {
		return fmt.Errorf("change the approvals of %s: %s", s.Name, s.Why)
	}
	if len(steps) == 0 {
		return nil
	}
	return f.updateRunControl(ctx, s, func(c *runstate.Control) {
		for _, step := range steps {
			change(c, step)
		}
	})
}

// passNumber numbers the current pass (migration, rollback or abort) of the cluster's run; 1 if it has not started.
func (s ClusterStatus) passNumber() int { return max(1, s.run.Pass.Number) }

// stepsToApprove returns the steps that have not started and need approval, whether they have it or not.
func (s ClusterStatus) stepsToApprove() []plan.Planned {
	if s.Phase == wave.Skipped || s.Begun && s.run.Pass.Direction != journal.Forward {
		return nil
	}
	steps := s.cluster.Plan.StepsToRun()
	if s.Begun {
		steps = s.run.NotStarted()
	}
	return slices.DeleteFunc(slices.Clone(steps), func(step plan.Planned) bool { return !step.NeedsApproval })
}

func (s ClusterStatus) approvedSteps() []plan.Planned {
	return slices.DeleteFunc(s.stepsToApprove(), func(step plan.Planned) bool {
		_, ok := s.run.Control.Approval(s.passNumber(), step)
		return !ok
	})
}

// DowntimeNotice returns "; API downtime: ..." to append to a sentence about a step; empty if the step causes none.
func (s ClusterStatus) DowntimeNotice(step plan.Planned) string {
	return runstate.DowntimeNotice(s.cluster.Plan.Problem, step.ID)
}

// Amend skips the named clusters from now on and, with retry, retries the other failed ones. Both change which clusters
// fit the budget, so it returns [ClusterStatus.LockedError] while a cluster is being migrated.
func (f Fleet) Amend(ctx context.Context, now Status, skip []string, retry bool) error {
	if len(skip) == 0 && !retry {
		return nil
	}
	for _, s := range now.Clusters {
		if s.InUse && !s.Phase.Ended() && (retry || slices.Contains(skip, s.Name)) {
			return fmt.Errorf("wait until the clusters in progress have finished: %w", s.LockedError())
		}
	}
	return f.updateControl(ctx, func(c *Control) {
		c.Skipped = slices.Compact(slices.Sorted(slices.Values(append(c.Skipped, skip...))))
		for _, s := range now.In(wave.Failed) {
			if retry && !slices.Contains(skip, s.Name) {
				delete(c.Failed, s.Name)
				c.Retried[s.Name], c.Passed = s.entries, min(c.Passed, s.Wave-1)
			}
		}
	})
}
