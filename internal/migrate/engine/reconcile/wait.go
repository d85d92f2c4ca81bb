package reconcile

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// checkControl applies the operators' requests before a step and before each action. An abort ends the pass. For a
// pause or a missing approval it waits, or ends the run.
func (d *driver) checkControl(ctx context.Context, s plan.Planned) error {
	_, err := d.awaitControl(ctx, s)
	return err
}

// awaitControl waits while the run is paused or s lacks approval. An abort, or a wait without Config.Wait, is a [stop].
func (d *driver) awaitControl(ctx context.Context, s plan.Planned) (waited bool, err error) {
	waiting := "" // the reason last reported
	for {
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}

		c, err := d.readControl(ctx)
		if err != nil {
			return false, stopUnknown(ctx, err)
		}

		if d.isAbortDue(c) {
			if err := d.writeNote(s, "abort", "abort requested "+c.Abort.String()); err != nil {
				return false, err
			}
			return false, stop{Ended: abortRequested}
		}

		ended, why, how := d.waitReason(c, s)
		if ended != runstate.EndedPaused {
			if err := d.checkWindowBeforeStep(s); err != nil {
				return false, err
			}
		}

		switch {
		case ended == "":
			d.window.admitted = s.Number
			if waiting != "" { // no action has caused an outage during the wait, in which the operator may have left the VPN
				for _, source := range d.ProbeSources {
					d.meter.EndDowntime(source.Name())
				}
			}
			return waiting != "", d.noteContinuation(c, s, waiting != "")
		case why != waiting:
			if err := d.announceWait(ctx, s, ended, why, how); err != nil {
				return false, err
			}
			waiting = why
		}

		if !d.blocksFor(ended) {
			return false, stop{Ended: ended, Why: why + "; " + how, Prompt: d.approvalPrompt(ended)}
		}

		sleep(ctx, d.Poll)
	}
}

// isAbortDue reports whether an operator has requested an abort, which has not begun.
func (d *driver) isAbortDue(c runstate.Control) bool {
	return c.Abort != nil && d.pos.Pass.Direction != journal.Abort
}

// blocksFor reports whether the run waits in this process for an approval or the end of a pause, as ended says.
func (d *driver) blocksFor(ended string) bool {
	return d.Wait && (ended != runstate.EndedWaiting || !d.EndForApproval)
}

// announceWait journals why the run waits, under the result ended. If it blocks, it also prints how to continue.
func (d *driver) announceWait(ctx context.Context, s plan.Planned, ended, why, how string) error {
	note := runstate.ApprovalNote{What: why}
	if ended == runstate.EndedWaiting {
		if err := d.compareWorkloads(ctx, journal.StepKey(s)); err != nil {
			return err
		}
		note.Advice = append(d.advice(ctx, s), d.operatorAdvice(s)...)
	}

	if ended == runstate.EndedPaused && d.blocksFor(ended) { // otherwise the end of the run does
		if err := d.recordReachability(s); err != nil {
			return err
		}
	}

	if err := d.appendEntry(journal.Entry{Kind: journal.Note, Step: journal.StepKey(s), Result: ended}, note); err != nil || !d.blocksFor(ended) {
		return err
	}

	if p := d.approvalPrompt(ended); p != nil {
		how = p.Lines(runstate.Commands{Target: d.Shell, FindKops: d.FindKops}, shell.Line{}).String()
	} else {
		how = d.describeStop().String() + "\n" + how
	}

	d.Progress.Waiting(why, how)
	return nil
}

// advice returns what the executor wants the operator to know before a step.
func (d *driver) advice(ctx context.Context, s plan.Planned) []string {
	adviser, ok := d.Executor.(ApprovalAdviser)
	if !ok {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()

	return adviser.AdviseApproval(ctx, s)
}

// operatorAdvice returns the lines of [Config.Advise] for a step.
func (d *driver) operatorAdvice(s plan.Planned) []string {
	if d.Advise == nil || s.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}
	return d.Advise(s)
}

// rollbackAdvice returns the advice on a step if it is part of a rollback, where no approval would show it.
func (d *driver) rollbackAdvice(ctx context.Context, s plan.Planned) []string {
	hasNothingToReplace := s.ID.Replaces() != "" && s.Cost.Replaced == 0
	if d.pos.Pass.Direction != journal.Back || hasNothingToReplace {
		return nil
	}
	return d.advice(ctx, s)
}

// approvalPrompt returns the prompt for the next step if the run waits for its approval, and otherwise nil.
func (d *driver) approvalPrompt(ended string) *runstate.ApprovalPrompt {
	if p, ok := d.record().ApprovalPrompt(); ok && ended == runstate.EndedWaiting {
		return &p
	}
	return nil
}

// recheckApproval ends the run if a step's approval was withdrawn during the checks before the step, which can take minutes.
// It does not wait for a new approval, since those checks would be outdated by then.
func (d *driver) recheckApproval(ctx context.Context, s plan.Planned) error {
	if !s.NeedsApproval {
		return nil
	}

	c, err := d.readControl(ctx)
	if err != nil {
		return stopUnknown(ctx, err)
	}

	if _, ok := c.Approval(d.pos.Pass.Number, s); !ok {
		why := fmt.Sprintf("the approval of step %d was withdrawn; approve it with: %s", s.Number, runstate.Commands{Target: d.Shell}.Approve(s.Number))
		return stop{Ended: runstate.EndedWaiting, Why: why, Prompt: d.approvalPrompt(runstate.EndedWaiting)}
	}

	return nil
}

// waitReason returns what the run must wait for and how the operator ends the wait; empty if it may continue.
func (d *driver) waitReason(c runstate.Control, s plan.Planned) (ended, why, how string) {
	_, approved := c.Approval(d.pos.Pass.Number, s)
	lacksApproval := s.NeedsApproval && !approved

	switch {
	case c.Paused != nil:
		return runstate.EndedPaused, "paused " + c.Paused.String(), "end the pause with: " + d.Shell.Muster("reconcile resume").String()
	case lacksApproval && !d.pos.Begun:
		return runstate.EndedWaiting, fmt.Sprintf("step %d waits for approval: %s%s", s.Number, s.Title, runstate.DowntimeNotice(d.Plan.Problem, s.ID)),
			"approve it with: " + runstate.Commands{Target: d.Shell}.Approve(s.Number).String()
	}
	return "", "", ""
}

// noteContinuation journals who approved a step that is about to start, or else that a pause has ended.
func (d *driver) noteContinuation(c runstate.Control, s plan.Planned, waited bool) error {
	startsWithApproval := s.NeedsApproval && !d.pos.Begun
	if a, ok := c.Approval(d.pos.Pass.Number, s); ok && startsWithApproval {
		return d.writeNote(s, "on", "approved "+a.String())
	}
	if waited {
		return d.writeNote(s, "on", "resumed")
	}

	return nil
}

// writeNote journals an operator's request.
func (d *driver) writeNote(s plan.Planned, result, what string) error {
	return d.appendEntry(journal.Entry{Kind: journal.Note, Step: journal.StepKey(s), Result: result}, journal.NoteDetail{What: what})
}

// awaitManualAction reports that the operator must perform an action. With [Config.Wait] it waits until the action's
// gates pass, if they can in this process.
func (d *driver) awaitManualAction(ctx context.Context, s plan.Planned, a Action, missing string) error {
	turn := stop{Ended: runstate.EndedWaiting, Why: fmt.Sprintf("waiting for you: %s: %s", a.What, missing), Confirm: a.Confirm}
	needsAnotherProcess := a.Confirm != "" || a.NeedsRestart
	if !d.Wait || needsAnotherProcess {
		return turn
	}

	d.Progress.Waiting(turn.Why, "the run continues by itself once that is done")
	for sleep(ctx, d.Poll) {
		if err := d.checkControl(ctx, s); err != nil {
			return err
		}
		if allGatesPassNow(ctx, a.Gates) {
			return nil
		}
	}

	return context.Cause(ctx)
}

func allGatesPassNow(ctx context.Context, gates []Gate) bool {
	for _, g := range gates {
		g.Within = 0
		if g.Await(ctx).Verdict != journal.Pass {
			return false
		}
	}

	return true
}

// readControl reads the operators' requests, and reports the time that is left under them.
func (d *driver) readControl(ctx context.Context) (_ runstate.Control, err error) {
	d.control, err = read(ctx, 0, func(ctx context.Context) (runstate.Control, error) {
		return runstate.ReadControl(ctx, d.Store, d.cluster, d.id)
	})
	if err == nil {
		d.reportTimeLeft()
	}

	return d.control, err
}
