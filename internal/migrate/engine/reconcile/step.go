package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

func (d *driver) runRemainingSteps(ctx context.Context) (Result, error) {
	for {
		s, ok := d.nextStep()
		if !ok {
			break
		}
		if err := d.runStep(ctx, s); err != nil {
			return resultOf(err)
		}
	}

	if err := d.compareWorkloads(ctx, ""); err != nil {
		return Result{}, err
	}

	switch d.pos.Pass.Direction {
	case journal.Back:
		return Result{Ended: runstate.EndedRolledBack}, nil
	case journal.Abort:
		return Result{Ended: runstate.EndedAborted}, nil
	default:
		return Result{Ended: runstate.EndedDone}, nil
	}
}

func (d *driver) runStep(ctx context.Context, s plan.Planned) error {
	if err := d.checkControl(ctx, s); err != nil {
		return err
	}

	if s.ID.NeedsAPI() {
		if err := d.recover(ctx, s); err != nil {
			return err
		}
	}

	if err := d.measureBaseline(ctx); err != nil {
		return err
	}

	d.Progress.Step(d.schedule().Steps[0])
	if err := d.observeFor(ctx, d.readTimeout(s, false)); err != nil {
		return stopUnknown(ctx, err)
	}

	announced := d.pos.Begun
	if !d.pos.Begun {
		if err := d.beginStep(ctx, s); err != nil {
			return err
		}
	}

	checked := make(map[string]bool) // actions without Do whose gates have passed
	rounds := make(map[string]int)
	for {
		if err := d.checkUnchanged(); err != nil {
			return err
		}
		a, ok, err := d.nextAction(ctx, s, checked, d.readTimeout(s, len(rounds) > 0))
		switch {
		case err != nil:
			return stopUnknown(ctx, err)
		case !ok:
			return d.finishStep(ctx, s)
		}

		mayReplaceNodes := a.Roll != nil || a.Node != "" || a.Manual
		hasNothingToReplace := s.ID.Replaces() != "" && !mayReplaceNodes // as happens in a rollback
		if !announced && !hasNothingToReplace {
			d.announce(s)
			announced = true
		}

		rounds[a.ID]++
		if rounds[a.ID] > maxRounds {
			return stopf(runstate.CauseError, "action %q had no lasting effect after %d attempts; something may be reverting it", a.What, maxRounds)
		}

		err = d.runUnlessPaused(ctx, s, a)
		switch {
		case errors.Is(err, errRollPaused), errors.Is(err, errWaited):
			rounds[a.ID]--
		case err != nil:
			return err
		default:
			checked[a.ID] = a.isCheckOnly()
		}

		if err := d.observeFor(ctx, d.readTimeout(s, true)); err != nil {
			return stopUnknown(ctx, err)
		}
	}
}

// announce reports what the operator should know before a step's first action.
func (d *driver) announce(s plan.Planned) {
	if expected := d.downtime(s); !expected.IsZero() {
		d.Progress.Note("API downtime: " + expected.Description)
	}
	for _, line := range d.operatorAdvice(s) {
		d.Progress.Note(line)
	}
}

// errWaited reports that an action was not begun, since the cluster may have changed while the run waited.
var errWaited = errors.New("the run was paused before the action")

// runUnlessPaused runs an action. If it first has to wait for the operator, it returns errWaited instead.
func (d *driver) runUnlessPaused(ctx context.Context, s plan.Planned, a Action) error {
	waited, err := d.awaitControl(ctx, s)
	switch {
	case err != nil:
		return err
	case waited:
		return errWaited
	}

	if err := d.checkWindowBeforeAction(s, a); err != nil {
		return err
	}
	if a.Roll != nil {
		return d.runRoll(ctx, s, a)
	}

	return d.runAction(ctx, s, a)
}

// checkUnchanged stops the run if something has changed that the step does not change itself.
func (d *driver) checkUnchanged() error {
	if err := d.checkSpecChangesKept(); err != nil {
		return err
	}
	if changed := d.Plan.Problem.ChangedByOthers(d.pos.Pass.Steps[d.pos.Pass.Done:], d.pos.Facts, d.snapshot.Facts); len(changed) > 0 {
		return stopChanged("something else changed the cluster during the step", changed)
	}

	return nil
}

// maxRounds bounds how often a run repeats one action of a step, which something
// else may keep undoing.
const maxRounds = 3

// nextAction asks the executor what is left of a step. It does so after each action, because the cluster changes: the
// autoscaler adds a node, a node fails. Actions that were done but not verified come first, so that their gates are
// checked.
func (d *driver) nextAction(ctx context.Context, s plan.Planned, checked map[string]bool, timeout time.Duration) (Action, bool, error) {
	left, err := read(ctx, timeout, func(ctx context.Context) ([]Action, error) { return d.pendingActions(ctx, s) })
	if err != nil {
		return Action{}, false, fmt.Errorf("determine the actions of step %d (%s): %w", s.Number, s.ID, err)
	}
	a, ok := lists.Find(left, func(a Action) bool { return !a.isCheckOnly() || !checked[a.ID] })
	return a, ok, nil
}

// pendingActions returns a step's unverified actions, followed by those that remain to be done.
func (d *driver) pendingActions(ctx context.Context, s plan.Planned) ([]Action, error) {
	left, err := d.Executor.Actions(ctx, s)
	if err != nil {
		return nil, err
	}
	unverified, err := d.unverifiedActions(ctx, s, left)
	return append(unverified, left...), err
}

// unverifiedActions returns the step's actions that were begun and are no longer left to do,
// but whose gates have not passed.
func (d *driver) unverifiedActions(ctx context.Context, s plan.Planned, left []Action) ([]Action, error) {
	var begun []UnverifiedAction
	isLeft := func(id string) bool { return slices.ContainsFunc(left, func(a Action) bool { return a.ID == id }) }
	for _, e := range d.pos.Open {
		b := UnverifiedAction{ID: e.Action}
		if err := e.Decode(&b.IntentDetail); err != nil {
			return nil, err
		}

		continuesInRoll := b.Node != "" && isLeft(runstate.RollID)
		if !isLeft(b.ID) && !continuesInRoll {
			begun = append(begun, b)
		}
	}

	if v, ok := d.Executor.(Verifier); ok && len(begun) > 0 {
		return v.Verify(ctx, s, begun)
	}

	unverified := make([]Action, 0, len(begun))
	for _, b := range begun {
		unverified = append(unverified, Action{ID: b.ID, What: b.What, Group: b.Group, Node: b.Node, Canary: b.Canary, Replaces: b.Replaces})
	}

	return unverified, nil
}

// beginStep checks that a step may begin, and journals that it does.
func (d *driver) beginStep(ctx context.Context, s plan.Planned) error {
	if err := d.checkSpecChangesKept(); err != nil {
		return err
	}
	if changed := plan.ChangedBetweenSteps(d.pos.Facts, d.snapshot.Facts); len(changed) > 0 {
		return stopChanged("something else changed the cluster after the previous step", changed)
	}

	gates, err := d.preconditionGates(s)
	if err != nil {
		return err
	}

	if !d.isWithoutAPI() {
		gates = slices.Concat(gates, d.stepGates(s), d.operatorGates(Moment{When: BeforeStep, Step: s.ID}))
	}

	failed, err := d.checkGates(ctx, s, Action{}, gates)
	switch {
	case err != nil:
		return err
	case failed != nil:
		return stopf(runstate.CauseCheck, "%s", describeFailedCheck(failed))
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}

	if e, ok := d.Executor.(StepPreparer); ok {
		prepare := func() error { return e.PrepareStep(d.recorder(s, "").attach(ctx), s, d.Progress.Output) }
		if err := retry.Call(ctx, prepare); err != nil {
			return stopUnknown(ctx, err)
		}
	}

	if err := d.recheckApproval(ctx, s); err != nil {
		return err
	}

	return d.appendEntry(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(s)}, journal.IntentDetail{What: s.Title})
}

// finishStep journals that a step is done, and the facts observed then.
func (d *driver) finishStep(ctx context.Context, s plan.Planned) error {
	if s.Last { // a rollback is not done while the API is down, even if none of its steps needs it
		if err := d.recover(ctx, s); err != nil {
			return err
		}
		if err := d.unmarkNodes(ctx); err != nil {
			return err
		}
	}

	if s.ID.EditsSpec() && d.Plan.Problem.Via != plan.Lab {
		d.Progress.Note(SpecChangeNotice(d.Shell))
	}

	o := journal.OutcomeDetail{Facts: d.snapshot.Facts}
	if d.pos.Nodes != nil && d.snapshot.Nodes != nil {
		o.Terminated, o.Launched = runstate.Difference(d.pos.Nodes, d.snapshot.Nodes), runstate.Difference(d.snapshot.Nodes, d.pos.Nodes)
	}

	return d.appendEntry(journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(s), Result: runstate.ResultDone}, o)
}
