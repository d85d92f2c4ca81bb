package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// NewApprove returns the command muster approve.
func NewApprove(s console.Streams) *cobra.Command {
	var name string
	var withdraw bool
	var cmd *cobra.Command
	cmd = newControlCommand(s, "approve [NAME] [--step N] [--withdraw]", "Approve the step that a run waits at, or withdraw an approval",
		func(ctx context.Context, at runState, w runstate.Request) (string, error) {
			named := cmd.Flags().Changed("step")
			switch {
			case !named && withdraw:
				return at.withdraw(ctx, at.status.NotStarted())
			case !named:
				return at.approveCurrent(ctx, s, w)
			}

			step, err := at.status.StepToApprove(name)
			switch {
			case err != nil:
				return "", console.Usagef("--step %q: %w", name, err)
			case !withdraw:
				return at.approve(ctx, s, step, w)
			case at.hasStarted(step):
				return "", console.Usagef("step %d has already started; to stop before its next action: %s", step.Number, at.hints.Muster("reconcile pause"))
			}

			return at.withdraw(ctx, []plan.Planned{step})
		})

	cmd.SuggestFor = []string{"release"}
	cmd.Long = `approve approves the step at which a run waits for approval. With --step it
approves that step and no other, also ahead of time. Use --step in scripts, and
when several operators watch a run. Approving a step twice changes nothing.

  muster approve atlas.k8s.local
  muster approve atlas.k8s.local --step 12
  muster approve atlas.k8s.local --step 12 --withdraw

muster status lists the approvals of steps that have not started.
--withdraw without --step withdraws all of them.`

	cmd.Flags().StringVar(&name, "step", "", "the `step`, by number or ID (default: the one that the run waits at)")
	cmd.Flags().BoolVar(&withdraw, "withdraw", false, "withdraw the approval of a step that has not started")
	return cmd
}

// isRunning reports whether a process is executing the run. If none is, an operator who types release may mean
// "resume".
func (at runState) isRunning() bool {
	st := at.status
	return st.Lock.Held(time.Now()) && !st.Lock.OwnerGone() && st.Control.Paused == nil
}

// approveCurrent approves the step that the run waits at. If the run has passed an approval and does not wait for another,
// the command is taken for a repetition: it succeeds and changes nothing.
func (at runState) approveCurrent(ctx context.Context, s console.Streams, w runstate.Request) (message string, err error) {
	st := at.status
	if next, _ := st.Next(); st.IsAwaitingApproval() {
		return at.approve(ctx, s, next, w)
	}

	var advice string
	switch {
	case st.Ended == runstate.EndedStopped:
		advice = "; it has stopped on a failure, see: " + at.hints.Status().String()
	case !at.isRunning():
		advice = "; it is not running, see: " + at.hints.Status().String()
	}

	if later, ok := st.NextUnapproved(); ok {
		advice += fmt.Sprintf("; to approve step %d (%s%s) ahead of time: %s", later.Number, later.ID, runstate.IrreversibleNotice(later.Irreversible), at.hints.Approve(later.Number))
	}

	last, ok := st.LastApproved()
	if !ok {
		return "", console.Usagef("run %s of %s is not waiting for approval%s", st.Run, st.Cluster, advice)
	}

	return fmt.Sprintf("nothing changed: step %d is already approved, and the run is not waiting for approval%s", last.Number, advice), nil
}

// approve records the operator's approval of a plan step, unless it is already approved or has started.
func (at runState) approve(ctx context.Context, s console.Streams, step plan.Planned, w runstate.Request) (message string, err error) {
	st := at.status
	if a, ok := st.Control.Approval(st.Pass.Number, step); ok {
		return fmt.Sprintf("nothing changed: step %d is already approved %s", step.Number, a.Request), nil
	}
	if at.hasStarted(step) {
		return fmt.Sprintf("nothing changed: step %d has already started", step.Number), nil
	}

	prompt, _ := at.record.ApprovalPrompt()
	for _, loss := range prompt.Losses() {
		console.Warnf(s.Err, "%s", loss)
	}

	if agreed, err := question.DespiteMissingBackup(ctx, s, at.store, at.record.Plan, step); !agreed {
		return "", cmp.Or[error](err, console.Findings{Err: fmt.Errorf("step %d was not approved", step.Number)})
	}
	when := " ahead of time"
	if next, _ := st.Next(); next.Number == step.Number {
		when = ""
	}
	err = at.updateControl(ctx, func(c *runstate.Control) { c.Approve(st.Pass.Number, step, w) })
	return fmt.Sprintf("approved step %d%s: %s%s%s", step.Number, when, step.Title, runstate.IrreversibleNotice(step.Irreversible),
		runstate.DowntimeNotice(at.record.Plan.Problem, step.ID)), err
}

// withdraw withdraws the approvals of those steps that have one.
func (at runState) withdraw(ctx context.Context, steps []plan.Planned) (message string, err error) {
	st := at.status
	var withdrawn []string
	var caveat string
	err = at.updateControl(ctx, func(c *runstate.Control) {
		withdrawn, caveat = nil, ""
		for _, step := range steps {
			if _, ok := c.Approval(st.Pass.Number, step); !ok {
				continue
			}
			c.Withdraw(st.Pass.Number, step)
			withdrawn = append(withdrawn, fmt.Sprintf("withdrew the approval of step %d", step.Number))
			if next, _ := st.Next(); next.Number == step.Number && st.Lock.Held(time.Now()) {
				caveat = fmt.Sprintf("; the run may have just started step %d, see: %s", step.Number, at.hints.Status())
			}
		}
	})

	return cmp.Or(strings.Join(withdrawn, "; "), "nothing changed: there is no approval to withdraw") + caveat, err
}

func (at runState) hasStarted(step plan.Planned) bool {
	return !slices.ContainsFunc(at.status.NotStarted(), func(s plan.Planned) bool { return s.Number == step.Number })
}
