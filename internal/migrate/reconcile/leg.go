package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// choosePass returns the pass to run: the one in progress, or a new one.
func (d *driver) chooseLeg(ctx context.Context, to journal.Direction, after int) (journal.BegunDetail, error) {
	b := journal.BegunDetail{
		Plan: d.Plan.ID, MusterVersion: d.Program, Unmeasured: d.Unmeasured, Identity: d.Identity, Flags: d.Flags,
		Pass: d.at.leg.Number, Direction: d.at.leg.Direction, After: d.at.leg.After, Steps: d.at.leg.Steps,
	}
	if b.Direction == journal.Forward {
		b.Steps = nil
	}
	if to == journal.Forward {
		if err := d.Plan.Resumable(ctx, "plan "+d.id, d.Called, d.at.stepsDone()); err != nil {
			return b, err
		}
	}
	if b.Pass > 0 && b.Direction == to && !d.at.legDone() && (to != journal.Back || b.After == after) {
		return b, nil
	}
	if err := d.checkDirection(to); err != nil {
		return b, err
	}
	if err := d.look(ctx); err != nil {
		return b, err
	}
	b.Pass, b.Direction, b.After, b.Steps = b.Pass+1, to, 0, nil
	var err error
	switch to {
	case journal.Forward:
		b.After = d.at.reached
		if changed := plan.Changed(d.at.facts, d.world.Facts); len(changed) > 0 {
			return b, &RefusedError{
				Why: "the cluster changed since the plan was made", Changed: changed,
				Next: "make a new plan: " + d.Plan.Problem.ReplanCommand(d.Called),
			}
		}
		if b.Pass == 1 {
			err = d.beginPlan(ctx)
		}
	case journal.Back:
		b.After = after
		b.Steps, err = d.rollbackSteps(ctx, after)
	case journal.Abort:
		b.Steps, err = d.abortSteps()
	}
	b.Facts, b.Nodes = d.world.Facts, d.world.Nodes
	return b, err
}

// checkDirection refuses a change of direction that the run's state does not allow.
func (d *driver) checkDirection(to journal.Direction) error {
	leg, over := d.at.leg, d.at.over()
	again := "make a new plan: " + d.Plan.Problem.ReplanCommand(d.Called)
	switch {
	case to != journal.Forward && leg.Number == 0:
		return &RefusedError{Why: "the plan has not been started"}
	case to != journal.Forward:
		return nil
	case over == EndedAborted:
		return &RefusedError{Why: "the run was aborted", Next: again}
	case over == EndedReturned:
		return &RefusedError{Why: "the run was rolled back", Next: again}
	case leg.Direction == journal.Back && !d.at.legDone():
		return &RefusedError{Why: "a rollback to " + DescribeTarget(leg.After) + " is unfinished", Next: fmt.Sprintf("resume it with: muster reconcile rollback %s --to %d --yes", d.Called, leg.After)}
	case leg.Direction == journal.Abort:
		return &RefusedError{Why: "an abort is unfinished", Next: "resume it with: muster reconcile abort " + d.Called + " --yes"}
	}
	return nil
}

// beginPlan stores the plan beside its journal. It refuses while another plan is in
// progress.
func (d *driver) beginPlan(ctx context.Context) error {
	other, err := Current(ctx, d.Store, d.cluster)
	if err != nil && !errors.Is(err, ErrNoRun) {
		return err
	}
	if err == nil && underWay(other) == 1 {
		next := fmt.Sprintf("finish, roll back or abort that run first; see: muster reconcile status %s", d.Called)
		if foreign := other.Plan.Usable("run " + other.ID); foreign != nil {
			next = foreign.Error()
		}
		return &RefusedError{
			Why:  fmt.Sprintf("another plan is in progress: run %s, %s", other.ID, describeModes(other.Plan.Problem)),
			Next: next,
		}
	}
	data, err := d.Plan.JSON()
	if err != nil {
		return err
	}
	_, err = d.Store.Put(ctx, runKey(d.cluster, d.id, "plan.json"), data, store.Absent)
	if errors.Is(err, store.ErrConflict) {
		return nil // the key is the plan's digest: an earlier run died right after
	}
	return err
}

// possibleStates returns the states that the cluster may be in, with unobservable facts filled in from the journal.
func (d *driver) states() ([]plan.State, error) {
	return d.Plan.Problem.CompleteStates(d.at.completed, d.at.halfDone(), d.world.States)
}

func (d *driver) rollbackSteps(ctx context.Context, to int) ([]plan.Planned, error) {
	states, err := d.states()
	if e, ok := d.Executor.(PartialApplier); ok && err == nil && e.MayBePartial(d.at.halfDone()) {
		states, err = d.Plan.Problem.AfterStep(d.at.halfDone(), states)
	}
	if err != nil {
		return nil, err
	}
	way, err := d.Plan.FindRollback(ctx, states, d.at.reached, to)
	if err != nil {
		return nil, &RefusedError{Why: err.Error(), Next: "see whether and how the run can be rolled back: muster reconcile status " + d.Called}
	}
	if unholds(d.Plan.Problem, to) {
		return withUnhold(way.Steps), nil
	}
	return way.Steps, nil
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
	states, err := d.states()
	if err != nil {
		return nil, err
	}
	var steps []plan.Planned
	for _, b := range slices.Backward(d.at.bridges) {
		needs, err := d.Plan.Problem.Preconditions(b.Undo, states)
		if err != nil {
			return nil, err
		}
		for _, n := range needs {
			if n.Met != yes {
				return nil, &RefusedError{
					Why:  fmt.Sprintf("the temporary change of step %d (%s) cannot be removed yet: precondition %q %s", b.Number, b.ID, n.Description, unmet[n.Met]),
					Next: fmt.Sprintf("resume the migration, or roll it back: muster reconcile rollback %s", d.Called),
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
