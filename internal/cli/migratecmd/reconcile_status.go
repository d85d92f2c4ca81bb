package migratecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/show/status"
)

// NewStatus returns the command muster status.
func NewStatus(s console.Streams) *cobra.Command {
	var f runFlags
	var output string
	cmd := &cobra.Command{
		Use:   "status [NAME]",
		Short: "Show the state of a run, and the command to run next",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := console.CheckOutput(output, "text", "json"); err != nil {
				return err
			}
			if err := f.resolveToRead(s, cmd, args); err != nil {
				return err
			}

			at, err := f.readRunState(cmd.Context(), s)
			if err != nil {
				return err
			}

			view, err := f.viewStatus(cmd.Context(), s, at)
			if err != nil {
				return err
			}
			if output == "json" {
				return console.WriteJSON(s.Out, view.toJSON())
			}

			view.print(s.Out)
			return nil
		},
	}

	f.AddTo(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

// viewStatus returns the state of a run now. During an outage that no process watches, it asks the cloud.
func (f *runFlags) viewStatus(ctx context.Context, s console.Streams, at runState) (statusView, error) {
	run := at.run()

	state, err := at.record.State(at.status.Lock, time.Now())
	if err == nil && run.HasUnwatchedOutage(state) {
		var unseen error
		state.Outage, unseen = runner.BackendsOf(ctx).RefreshOutage(ctx, at.store, f.Name, *state.Outage)
		if unseen != nil {
			console.Warnf(s.Err, "the control plane could not be observed: %s", humanize.Line(unseen.Error()))
		}
	}

	return statusView{View: run.ReadView(ctx, at.store, state), at: at}, err
}

// statusView is the view of a run, and what it was made from.
type statusView struct {
	status.View
	at runState
}

// statusOutput is what status prints as JSON.
type statusOutput struct {
	runstate.Status
	journal.RunState
	Direction string        `json:"direction"`
	Steps     int           `json:"steps"`
	Done      int           `json:"done"`
	Next      *plan.Planned `json:"next,omitempty"`
	// WaitsForApproval is true if Next cannot start until it is approved. The run may be paused or stopped as well.
	WaitsForApproval bool                     `json:"waitsForApproval"`
	ApprovalPrompt   *runstate.ApprovalPrompt `json:"approvalPrompt,omitempty"`
	// Approvals are those of steps that have not started.
	Approvals []runstate.Approval `json:"approvals"`
	Stop      runstate.Stop       `json:"stop,omitzero"`
	Rollback  *runstate.Rollback  `json:"rollback,omitempty"`
	Account   runstate.Account    `json:"account,omitzero"`
	// SoakEnds is set while the run waits for the soak.
	SoakEnds time.Time `json:"soakEnds,omitzero"`
}

func (v statusView) toJSON() statusOutput {
	st := v.at.status
	out := statusOutput{Status: st, RunState: v.RunState, Direction: string(st.Pass.Direction), Steps: len(st.Pass.Steps), Done: st.Pass.Done, Stop: v.Stop, Rollback: v.Rollback}
	out.WaitsForApproval, out.Approvals = st.IsAwaitingApproval(), st.Approvals()
	out.Account, out.SoakEnds = runstate.AccountOf(v.at.record.Entries), v.SoakEnd()

	if next, ok := st.Next(); ok {
		out.Next = &next
	}
	if prompt, ok := v.at.record.ApprovalPrompt(); ok {
		out.ApprovalPrompt = &prompt
	}

	return out
}

// print writes a migration's status for people.
func (v statusView) print(w io.Writer) { fmt.Fprintln(w, v.Text()) }
