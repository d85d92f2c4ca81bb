package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// choosePass resumes or plans the run's migration, abort or rollback, as to says. after is a rollback's target step.
func (d *driver) choosePass(ctx context.Context, to journal.Direction, after int) (journal.BegunDetail, error) {
	b := journal.BegunDetail{
		Plan: d.Plan.ID, MusterVersion: d.BinaryVersion, Unmeasured: d.Unmeasured, Identity: d.Identity, Flags: d.Flags, RecordsStates: true,
		Pass: d.pos.Pass.Number, Direction: d.pos.Pass.Direction, After: d.pos.Pass.After, Steps: d.pos.Pass.Steps,
	}
	if b.Direction == journal.Forward {
		b.Steps = nil
	}

	if to == journal.Forward {
		if err := d.Plan.Resumable(ctx, "plan "+d.id, d.Shell, d.pos.StepsDone()); err != nil {
			return b, err
		}
	}

	isUnfinished := b.Pass > 0 && !d.pos.IsPassDone()
	hasSameGoal := b.Direction == to && (to != journal.Back || b.After == after)
	if isUnfinished && hasSameGoal {
		return b, nil
	}
	if err := d.checkDirection(to); err != nil {
		return b, err
	}

	if err := d.observe(ctx); err != nil {
		return b, err
	}

	b.Pass, b.Direction, b.After, b.Steps = b.Pass+1, to, 0, nil
	var err error
	switch to {
	case journal.Forward:
		b.After = d.pos.Reached
		if changed := plan.Changed(d.pos.Facts, d.snapshot.Facts); len(changed) > 0 {
			return b, &RefusedError{
				Why: "the cluster changed since the plan was made", Changed: changed,
				Next: "make a new plan: " + d.Plan.Problem.ReplanCommand(d.Shell).String(),
			}
		}
		if b.Pass == 1 {
			err = d.checkNoOtherPlan(ctx)
		}
	case journal.Back:
		b.After = after
		b.Steps, err = d.rollbackSteps(ctx, after)
	case journal.Abort:
		b.Steps, err = d.abortSteps()
	}

	b.Facts, b.Nodes = d.snapshot.Facts, d.snapshot.Nodes
	return b, err
}

// checkDirection refuses a change of direction that the run's state does not allow.
func (d *driver) checkDirection(to journal.Direction) error {
	pass, over := d.pos.Pass, d.pos.FinalResult()
	again := "make a new plan: " + d.Plan.Problem.ReplanCommand(d.Shell).String()
	switch {
	case to != journal.Forward && pass.Number == 0:
		return &RefusedError{Why: "the plan has not been started"}
	case to != journal.Forward:
		return nil
	case over == runstate.EndedAborted:
		return &RefusedError{Why: "the run was aborted", Next: again}
	case over == runstate.EndedRolledBack:
		return &RefusedError{Why: "the run was rolled back", Next: again}
	case pass.Direction == journal.Back && !d.pos.IsPassDone():
		return &RefusedError{Why: "a rollback to " + DescribeTarget(pass.After) + " is unfinished", Next: "resume it with: " + d.Shell.Muster("rollback").Add("--to %s --yes", pass.After).String()}
	case pass.Direction == journal.Abort:
		return &RefusedError{Why: "an abort is unfinished", Next: "resume it with: " + d.Shell.Muster("reconcile abort").Add("--yes").String()}
	}

	return nil
}

// checkNoOtherPlan refuses while another plan is in progress.
func (d *driver) checkNoOtherPlan(ctx context.Context) error {
	other, err := runstate.Current(ctx, d.Store, d.cluster)
	if err != nil && !errors.Is(err, runstate.ErrNoRun) {
		return err
	}

	if err == nil && !other.IsOver() {
		next := "finish, roll back or abort that run first; see: " + d.Shell.Muster("status").String()
		if foreign := other.Plan.Usable("run " + other.ID); foreign != nil {
			next = foreign.Error()
		}
		return &RefusedError{
			Why:  fmt.Sprintf("another plan is in progress: run %s, %s", other.ID, other.Plan.Problem.DescribeModes()),
			Next: next,
		}
	}

	return nil
}

// storePlan stores the plan beside its journal. Like an entry, it is written despite an interrupt.
func (d *driver) storePlan() error {
	ctx, cancel := context.WithTimeout(d.alive, cleanupTimeout)
	defer cancel()

	data, err := d.Plan.JSON()
	if err != nil {
		return err
	}
	_, err = d.Store.Put(ctx, runstate.Key(d.cluster, d.id, "plan.json"), data, store.Absent)
	if errors.Is(err, store.ErrConflict) {
		return nil // the key is the plan's digest: an earlier run died right after
	}
	return err
}

// possibleStates returns the states that the cluster may be in, with unobservable facts filled in from the journal.
func (d *driver) possibleStates() ([]plan.State, error) {
	return d.Plan.Problem.CompleteStates(d.pos.Completed, d.pos.StepInProgress(), d.snapshot.States)
}

// rollbackSteps plans the steps that return the cluster to its state after step number to, or refuses if none can.
func (d *driver) rollbackSteps(ctx context.Context, to int) ([]plan.Planned, error) {
	states, err := d.possibleStates()
	if err != nil {
		return nil, err
	}

	if e, ok := d.Executor.(PartialApplier); ok && e.MayBePartial(d.pos.StepInProgress()) {
		states, err = d.Plan.Problem.AfterStep(d.pos.StepInProgress(), states)
		if err != nil {
			return nil, err
		}
	}

	found, err := d.Plan.FindRollback(ctx, states, d.pos.Reached, to)
	if err != nil && d.pos.Reached == len(d.Plan.Steps) { // the status has nothing to add
		return nil, &RefusedError{Why: err.Error()}
	}
	if err != nil {
		return nil, &RefusedError{Why: err.Error(), Next: "see whether and how the run can be rolled back: " + d.Shell.Muster("status").String()}
	}

	control, err := runstate.ReadControl(ctx, d.Store, d.cluster, d.id)
	if err != nil {
		return nil, err
	}

	return d.pos.RollbackBy(d.Plan, control, found.Steps, d.snapshot.Nodes).Steps, nil
}

// unmet describes a precondition that is not known to be met.
var unmet = map[cloud.Answer]string{cloud.No: "is not met", cloud.Unknown: "could not be evaluated"}

// DescribeTarget names the state that a rollback returns to; see [Config.To].
func DescribeTarget(step int) string {
	if step == 0 {
		return "the state before step 1"
	}
	return fmt.Sprintf("the state after step %d", step)
}

// abortSteps returns the steps that remove the temporary changes, newest first. It refuses if anything still needs one
// of them.
func (d *driver) abortSteps() ([]plan.Planned, error) {
	states, err := d.possibleStates()
	if err != nil {
		return nil, err
	}

	var steps []plan.Planned
	for _, b := range slices.Backward(d.pos.Temporary) {
		needs, err := d.Plan.Problem.Preconditions(b.Undo, states)
		if err != nil {
			return nil, err
		}

		for _, n := range needs {
			if n.Met != cloud.Yes {
				return nil, &RefusedError{
					Why:  fmt.Sprintf("the temporary change of step %d (%s) cannot be removed yet: precondition %q %s", b.Number, b.ID, n.Description, unmet[n.Met]),
					Next: "resume the migration, or roll it back: " + d.Shell.Muster("rollback").String(),
				}
			}
		}

		steps = append(steps, plan.Planned{
			Number: len(steps) + 1, ID: b.Undo, Title: "undo: " + b.Title, Why: "the run is aborted",
			Gates: []string{}, Effects: []string{}, Meanwhile: []string{}, How: b.How,
		})
	}

	return steps, nil
}
