package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// checkLock reads the lock, and ends the run if it is no longer this process's. Renewal alone would notice that up to 40 s
// later. It is safe for concurrent use.
func (d *driver) checkLock(ctx context.Context) error {
	_, err := read(ctx, 0, func(ctx context.Context) (struct{}, error) {
		err := d.clusterLock.Check(ctx)
		if errors.Is(err, lock.ErrLost) {
			d.loseLock(err)
			err = nil
		}
		return struct{}{}, err
	})

	return cmp.Or(context.Cause(d.alive), err)
}

// beginAction checks the lock, and then journals and reports that an action begins.
func (d *driver) beginAction(ctx context.Context, s plan.Planned, a Action) error {
	if err := d.checkLock(ctx); err != nil {
		return err
	}
	d.acted = true
	return d.journalActionStart(s, a)
}

func (d *driver) journalActionStart(s plan.Planned, a Action) error {
	e := journal.Entry{Kind: journal.Intent, Step: journal.StepKey(s), Action: a.ID}
	intent := journal.IntentDetail{What: a.What, Group: a.Group, Node: a.Node, Canary: a.Canary, Replaces: a.Replaces, Manual: a.Manual}
	if a.Roll != nil {
		intent.Expected = len(a.Roll.Expected)
	}

	if err := d.appendEntry(e, intent); err != nil {
		return err
	}
	d.Progress.Acting(a)
	return nil
}

// runAction runs one action and checks its gates. If it does not succeed, the action's Abort runs, even after an
// interruption, but not after the lock is lost.
func (d *driver) runAction(ctx context.Context, s plan.Planned, a Action) error {
	err := d.beginAction(ctx, s, a)
	if err != nil {
		return err
	}

	output := &outputLog{progress: d.Progress}
	var out journal.OutcomeDetail
	var failed *journal.GateResult
	doErr := d.perform(d.recorder(s, a.ID).attach(ctx), s, a, output)
	if doErr != nil {
		out.Error = doErr.Error()
	} else {
		failed, err = d.checkAction(ctx, s, a, momentAfter(s, a))
	}

	failure := cmp.Or(out.Error, describeFailedCheck(failed))
	turn := Result{} // set while the run waits for the operator
	isOperatorsTurn := a.Manual && failure != ""
	if isOperatorsTurn && err == nil {
		missing := failure
		if failed != nil {
			missing = cmp.Or(failed.Reason, failure)
		}

		turn, err = resultOf(d.awaitManualAction(ctx, s, a, missing))
		if turn.Ended == "" && err == nil {
			failed, err = d.checkAction(ctx, s, a, momentAfter(s, a))
			failure = describeFailedCheck(failed)
		}
	}

	if cause := context.Cause(d.alive); cause != nil {
		return cause
	}

	e := journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(s), Action: a.ID, Result: runstate.ResultDone}
	hasSucceeded := failure == "" && err == nil
	if !hasSucceeded || ctx.Err() != nil {
		e.Result = cmp.Or(turn.Ended, runstate.EndedStopped)
		if ctx.Err() != nil {
			e.Result, failure = runstate.EndedInterrupted, "interrupted"
		}
		if a.Abort != nil {
			out.Evidence = d.cleanUp(a.Abort, cleanupTimeout)
		}
	}

	out.Messages, out.Availability = output.lines(), d.meter.Take()
	if turn.Ended == "" {
		d.Progress.Outcome(a, failure)
	}

	err = joinErrors(err, d.appendEntry(e, out))
	switch {
	case err != nil:
		return err
	case turn.Ended != "" && ctx.Err() == nil:
		return stop(turn)
	case failure != "":
		return stopf(causeOf(doErr), "%s", withEvidence(a, failure, out))
	}
	return context.Cause(ctx)
}

// withEvidence returns an action's failure message, followed by the diagnostics that its cleanup collected in out.
func withEvidence(a Action, failure string, out journal.OutcomeDetail) string {
	if failure == out.Error {
		failure = a.What + ": " + failure
	}
	return appendEvidence(failure, out.Evidence)
}

func appendEvidence(failure, evidence string) (message string) {
	switch {
	case strings.Contains(evidence, "\n"):
		return failure + "\n" + evidence
	case evidence != "":
		return failure + "; " + evidence
	}

	return failure
}

// perform carries out an action. If a call of it gets no answer, the executor is asked what is left of the action, as after a crash.
func (d *driver) perform(ctx context.Context, s plan.Planned, a Action, output *outputLog) error {
	id, isFirst := a.ID, true
	return retry.Call(ctx, func() error {
		if !isFirst {
			left, err := d.pendingActions(ctx, s)
			err = cmp.Or(err, d.checkLock(ctx))
			if err != nil {
				return err
			}
			a, _ = lists.Find(left, func(a Action) bool { return a.ID == id })
		}

		isFirst = false
		return d.doWithTimeout(ctx, a, output)
	})
}

// doWithTimeout calls a.Do, if set, under the action's timeout or the default one, and logs its messages to output.
func (d *driver) doWithTimeout(ctx context.Context, a Action, output *outputLog) error {
	if a.Do == nil {
		return nil
	}

	limit := a.Timeout
	if limit <= 0 {
		limit = DefaultActionTimeout
	}

	doing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	err := a.Do(doing, output.log)
	hasTimedOut := doing.Err() != nil && ctx.Err() == nil
	if err != nil && hasTimedOut {
		return retry.Permanent(fmt.Errorf("timed out after %s: %w", humanize.Duration(limit), err))
	}

	return err
}

// cleanupLockTimeout keeps a state store that does not answer from using up the time of a cleanup.
const cleanupLockTimeout = 10 * time.Second

// cleanUp cleans up after an action, also after an interruption, and returns the evidence. It does nothing if the
// lock is lost. If the lock cannot be read it still cleans up: the state store may be what failed.
func (d *driver) cleanUp(cleanUp func(context.Context) (string, error), timeout time.Duration) string {
	ctx, cancel := context.WithTimeout(d.alive, timeout)
	defer cancel()

	checking, checked := context.WithTimeout(ctx, cleanupLockTimeout)
	defer checked()

	if err := d.clusterLock.Check(checking); errors.Is(err, lock.ErrLost) {
		d.loseLock(err)
		return ""
	}

	evidence, err := cleanUp(ctx)
	_, unobserved := errors.AsType[*roll.UnobservedError](err)

	isExplainedByOutage := unobserved && d.pos.Outage != nil
	if err != nil && !isExplainedByOutage {
		return strings.TrimPrefix(fmt.Sprintf("%s; the cleanup failed: %s", evidence, humanize.Line(err.Error())), "; ")
	}

	return evidence
}
