package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// cleanUpBeforePass cleans up unfinished actions if b starts a new migration, rollback or abort. If there were any, it
// plans b again from a new snapshot, for direction to and rollback target after.
func (d *driver) cleanUpBeforePass(ctx context.Context, b journal.BegunDetail, to journal.Direction, after int) (journal.BegunDetail, error) {
	if b.Pass == d.pos.Pass.Number {
		return b, nil
	}

	cleaned, err := d.cleanUpOpenActions(ctx)
	if err == nil && to == journal.Abort { // which may have no step
		err = d.unmarkNodes(ctx)
	}

	hasCleanedUp := cleaned && err == nil
	if !hasCleanedUp && !canCleanUpLater(err, b) {
		return b, err
	}
	return d.choosePass(ctx, to, after)
}

// cleanUpOpenActions runs the Abort of each action that the current pass has begun and not completed, the last one
// first, and journals it. A killed process has not done so, and a pass in another direction knows nothing of those
// actions: a node would stay cordoned, or out of the load balancer. cleaned reports whether there was any.
func (d *driver) cleanUpOpenActions(ctx context.Context) (cleaned bool, err error) {
	s, ok := d.nextStep()
	hasOpenActions := d.pos.Begun && len(d.pos.Open) > 0
	if !ok || !hasOpenActions {
		return false, nil
	}

	actions, err := d.halfDoneActions(ctx, s)
	if err != nil {
		return false, err
	}

	for _, e := range slices.Backward(d.pos.Open) {
		i := slices.IndexFunc(actions, func(a Action) bool { return a.ID == e.Action })
		if i < 0 || actions[i].Abort == nil {
			continue
		}
		if err := d.abandonAction(ctx, s, actions[i], actions[i].Abort, nil); err != nil {
			return cleaned, err
		}
		cleaned = true
	}

	// A roll is cleaned up even if it is not open: a journal may have only its replacements.
	if i := slices.IndexFunc(actions, func(a Action) bool { return a.Roll != nil }); i >= 0 {
		roller, sup := d.newRoller(s, actions[i], &outputLog{progress: d.Progress}, nil)
		return true, d.abandonAction(ctx, s, actions[i], roller.CleanUp, sup)
	}

	return cleaned, nil
}

// abandonAction cleans up after an unfinished action, and journals that. sup is nil unless the action is a roll.
func (d *driver) abandonAction(ctx context.Context, s plan.Planned, a Action, cleanUp func(context.Context) (string, error), sup *supervisor) error {
	timeout := cleanupTimeout
	if sup != nil {
		timeout = RollCleanupTimeout
	}

	d.acted = true
	d.Progress.Note("cleaning up after an unfinished action: " + a.What)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	evidence, err := cleanUp(ctx)
	if err != nil {
		return fmt.Errorf("clean up after %s: %w", a.What, err)
	}

	out := journal.OutcomeDetail{Error: "left unfinished because of a rollback or an abort", Evidence: evidence}
	if sup != nil {
		out.Cleanup = sup.cleanup
	}

	return d.appendEntry(journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(s), Action: a.ID, Result: runstate.EndedStopped}, out)
}

// halfDoneActions returns a step's remaining and unverified actions. It fails only if an open action concerns a node:
// the steps of the new pass undo everything else.
func (d *driver) halfDoneActions(ctx context.Context, s plan.Planned) ([]Action, error) {
	actions, err := read(ctx, 0, func(ctx context.Context) ([]Action, error) { return d.pendingActions(ctx, s) })
	if err == nil || ctx.Err() != nil {
		return actions, err
	}

	for _, e := range d.pos.Open {
		var i journal.IntentDetail
		if err := e.Decode(&i); err != nil {
			return nil, err
		}
		if i.Node != "" {
			return nil, fmt.Errorf("find the unfinished actions of step %d (%s): %w", s.Number, s.ID, err)
		}
	}

	d.Progress.Note("could not clean up after step " + string(s.ID) + ": " + err.Error())
	return nil, nil
}
