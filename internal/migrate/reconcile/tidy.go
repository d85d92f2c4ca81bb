package reconcile

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// cleanUpBeforePass cleans up unfinished actions before a new pass begins, and then chooses that pass again from a new
// snapshot.
func (d *driver) tidied(ctx context.Context, b journal.BegunDetail, to journal.Direction, after int) (journal.BegunDetail, error) {
	if b.Pass == d.at.leg.Number {
		return b, nil
	}
	if tidied, err := d.tidyUp(ctx); !tidied || err != nil {
		return b, err
	}
	return d.chooseLeg(ctx, to, after)
}

// cleanUpOpenActions runs the Abort of each action that the current pass has begun and not completed, the last one
// first, and journals it. A killed process has not done so, and a pass in another direction knows nothing of those
// actions: a node would stay cordoned, or out of the load balancer. cleaned reports whether there was any.
func (d *driver) tidyUp(ctx context.Context) (tidied bool, err error) {
	s, ok := d.next()
	if !ok || !d.at.begun || len(d.at.open) == 0 {
		return false, nil
	}
	actions, err := d.halfDoneActions(ctx, s)
	if err != nil {
		return false, err
	}
	for _, e := range slices.Backward(d.at.open) {
		i := slices.IndexFunc(actions, func(a Action) bool { return a.ID == e.Action })
		if i < 0 || actions[i].Abort == nil {
			continue
		}
		if err := d.abandon(ctx, s, actions[i], actions[i].Abort, cleanupTimeout); err != nil {
			return tidied, err
		}
		tidied = true
	}
	// A roll is cleaned up even if it is not open: earlier releases journaled only its replacements.
	if i := slices.IndexFunc(actions, func(a Action) bool { return a.Roll != nil }); i >= 0 {
		roller, _, err := d.newRoller(s, actions[i], &outputLog{progress: d.Progress})
		if err != nil {
			return tidied, err
		}
		return true, d.abandon(ctx, s, actions[i], roller.CleanUp, rollCleanupTimeout)
	}
	return tidied, nil
}

// abandon cleans up after an unfinished action, and journals that.
func (d *driver) abandon(ctx context.Context, s plan.Planned, a Action, cleanUp func(context.Context) (string, error), timeout time.Duration) error {
	d.Progress.Note("cleaning up after an unfinished action: " + a.What)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	evidence, err := cleanUp(ctx)
	if err != nil {
		return fmt.Errorf("clean up after %s: %w", a.What, err)
	}
	e := journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(s), Action: a.ID, Result: EndedStopped}
	return d.write(e, journal.OutcomeDetail{Error: "left unfinished because of a rollback or an abort", Evidence: evidence})
}

// halfDoneActions returns a step's remaining and unverified actions. It fails only if an open action concerns a node:
// the steps of the new pass undo everything else.
func (d *driver) halfDoneActions(ctx context.Context, s plan.Planned) ([]Action, error) {
	actions, err := retry(ctx, func(ctx context.Context) ([]Action, error) { return d.actions(ctx, s) })
	if err == nil || ctx.Err() != nil {
		return actions, err
	}
	for _, e := range d.at.open {
		var i journal.IntentDetail
		if err := detail(e, &i); err != nil {
			return nil, err
		}
		if i.Node != "" {
			return nil, fmt.Errorf("find the unfinished actions of step %d (%s): %w", s.Number, s.ID, err)
		}
	}
	d.Progress.Note("could not clean up after step " + string(s.ID) + ": " + err.Error())
	return nil, nil
}
