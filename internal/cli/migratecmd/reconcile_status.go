package migratecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
)

// NewStatus returns the command muster status, which is also muster reconcile status.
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
	state, err := at.record.State(at.status.Lock, time.Now())
	isUnwatchedOutage := state.Outage != nil && !at.status.Lock.Alive(state.AsOf)
	if err == nil && isUnwatchedOutage {
		var unseen error
		state.Outage, unseen = runner.BackendsOf(ctx).RefreshOutage(ctx, at.store, f.Name, *state.Outage)
		if unseen != nil {
			console.Warnf(s.Err, "the control plane could not be observed: %s", humanize.Line(unseen.Error()))
		}
	}

	view := statusView{RunState: state, at: at, flags: f}
	if !state.State.Active() && state.State != journal.StateAwaitingApproval {
		view.stop = at.describeStop(ctx, state.Outage, state.AsOf)
	}
	if state.State == journal.StateAwaitingManual && view.stop.Cause != "" { // a process that waits has journaled no end
		view.stop.Cause = runstate.CauseWaiting
	}

	if rollback, ok := at.record.Rollback(); ok && state.State != journal.StateDone {
		view.rollback = &rollback
	}

	return view, err
}

// statusView shows the state of a run.
type statusView struct {
	journal.RunState
	at    runState
	flags *runFlags
	// stop is zero while a process works on the run, and at an approval.
	stop runstate.Stop
	// rollback is nil if none applies.
	rollback *runstate.Rollback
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
	out := statusOutput{Status: st, RunState: v.RunState, Direction: string(st.Pass.Direction), Steps: len(st.Pass.Steps), Done: st.Pass.Done, Stop: v.stop, Rollback: v.rollback}
	out.WaitsForApproval, out.Approvals = st.IsAwaitingApproval(), st.Approvals()
	out.Account, out.SoakEnds = runstate.AccountOf(v.at.record.Entries), v.soakEnd()

	if next, ok := st.Next(); ok {
		out.Next = &next
	}
	if prompt, ok := v.at.record.ApprovalPrompt(); ok {
		out.ApprovalPrompt = &prompt
	}

	return out
}

// print writes a migration's status for people: its state first, and the commands to type next last.
func (v statusView) print(w io.Writer) {
	fmt.Fprintf(w, "%s\n\n", joinParagraphs(v.Summary(), v.stop.String(), v.describeWorkloads()))
	var rows runstate.Rows
	v.addRunAndLockRows(&rows)

	prompt, hasPrompt := v.at.record.ApprovalPrompt()
	awaitsApproval := hasPrompt && v.State == journal.StateAwaitingApproval

	switch {
	case v.Outage != nil:
		v.addOutage(&rows)
	case awaitsApproval && v.at.unsafe == nil:
		v.addRequests(&rows)
		var resume shell.Line
		if !v.hasLiveOwner() {
			resume = v.resumeCommand()
		}
		if v.hasStaleLock() {
			resume = shell.Chain(v.flags.unlockCommand(), resume)
		}
		rows = append(rows, prompt.Lines(v.at.hints, resume)...)
	default:
		v.addCurrentStepRows(&rows)
		rows.Add("Your edits", runstate.AccountOf(v.at.record.Entries).Reminder(v.at.hints.Target, v.at.record.ID)...)
		v.addRequests(&rows)
		rows = append(rows, "")
		v.addSuggestedCommandRows(&rows)
	}

	fmt.Fprintln(w, strings.TrimRight(rows.String(), "\n"))
}

// describeWorkloads returns the table of the workloads that have stopped the run; empty if there are none.
func (v statusView) describeWorkloads() string {
	table := v.flags.workloadTable(v.stop, v.at.status.Pass.Direction, v.at.kubectl)
	table.AsOf = v.stop.CountedAt

	return table.String()
}

// hasLiveOwner reports whether a live process has the cluster's lock.
func (v statusView) hasLiveOwner() bool { return v.at.status.Lock.Alive(v.AsOf) }

// hasStaleLock reports whether a process has died with a lock that has not expired yet.
func (v statusView) hasStaleLock() bool { return v.at.status.Lock.Held(v.AsOf) && !v.hasLiveOwner() }

func (v statusView) resumeCommand() shell.Line {
	return v.flags.resumeCommand(v.at.status.Pass.Direction)
}

func (v statusView) addRunAndLockRows(rows *runstate.Rows) {
	st, p := v.at.status, v.at.record.Plan.Problem
	rows.Add("Run", fmt.Sprintf("%s of %s, %s", st.Run, st.Cluster, p.DescribeModes()))

	owner := console.Cell(st.Lock.Owner)
	switch {
	case v.hasLiveOwner():
		rows.Add("Process", fmt.Sprintf("%s, which took the lock at %s", owner, v.Ago(st.Lock.Since)))
	case v.hasStaleLock():
		rows.Add("Process", fmt.Sprintf("none: %s has died, and its lock expires in %s", owner, humanize.Duration(st.Lock.Expires.Sub(v.AsOf).Round(time.Second))))
	case !v.State.Final():
		rows.Add("Process", "none")
	}

	canBeResumed := !v.State.Final() && !v.hasLiveOwner()
	if args := v.at.foreignArgs; !args.IsZero() && canBeResumed {
		rows.Add("Flags", args.String(), "not from this machine, and they choose what runs: check them, and pass them again")
	}

	var temporary []string
	for _, s := range v.at.record.Plan.Steps {
		if s.Temporary && slices.Contains(st.Temporary, s.ID) {
			temporary = append(temporary, fmt.Sprintf("step %d (%s): %s", s.Number, s.ID, s.Title))
		}
	}

	for _, id := range st.Temporary { // those of a rollback
		if !slices.ContainsFunc(v.at.record.Plan.Steps, func(s plan.Planned) bool { return s.ID == id }) {
			temporary = append(temporary, string(id))
		}
	}

	rows.Add("Temporary", temporary...)
}

func (v statusView) addCurrentStepRows(rows *runstate.Rows) {
	add := func(label, text string) {
		if text != "" {
			rows.Add(label, console.Cell(text))
		}
	}

	st := v.at.status
	next, _ := st.Next()

	if st.Begun {
		add("Current", v.Step)
	} else {
		add("Next", v.Step)
	}

	rows.Add("Reason", lists.Map(v.reasons(), console.Cell)...)
	if v.at.unsafe != nil {
		add("Resume", "not possible: "+v.at.unsafe.What)
	}

	rows.Add("Working on", v.openActions()...)
	add("Nodes", v.rollProgress())
	if end := v.soakEnd(); !end.IsZero() {
		rows.Add("Soak", v.describeSoak(end), "to end it now: "+v.at.hints.EndSoak().String())
	}
	add("Instances", v.describeExtraInstances())
	add("Downtime", v.at.record.Plan.DowntimeOf(next).Description)

	if !v.stop.Urgent { // the check may not hold any more
		add("Last passed", v.lastVerified())
	}
	if v.rollback != nil {
		add("Rollback", v.rollback.Summary())
	}
	if v.canRollBack() {
		rows.Add("", "steps: "+plan.JoinIDs(v.rollback.IDs), v.at.record.Plan.Headline().DescribeRollback())
	}
}

// reasons says why the run is in its state. The reasons of workloads are in their table, so for them it has only what the cleanup has
// reported about them.
func (v statusView) reasons() []string {
	workloads := v.stop.Workloads
	switch {
	case v.Reason == "":
		return nil
	case len(workloads) == 0 || v.stop.Cause != runstate.CauseWorkload:
		return []string{v.Reason}
	}

	var end journal.EndedDetail
	_ = v.at.record.Entries[len(v.at.record.Entries)-1].Decode(&end) // the stop's workloads are from there

	lines := []string{describeWorkloadStop(workloads)}
	for _, line := range strings.Split(end.Why, "\n")[1:] {
		if slices.ContainsFunc(workloads, func(w journal.Workload) bool { return strings.Contains(line, w.Name) }) {
			lines = append(lines, line)
		}
	}

	return lines
}

// addRequests adds what operators have asked of the run, unless the state says so already.
func (v statusView) addRequests(rows *runstate.Rows) {
	st := v.at.status
	if v.State.Final() {
		return
	}

	showsPause := v.State == journal.StatePaused || v.State == journal.StatePausing
	if c := st.Control.Paused; c != nil && !showsPause {
		rows.Add("Pause", "requested "+console.Cell(c.String()))
	}
	if c := st.Control.Abort; c != nil && v.State != journal.StateAborting {
		rows.Add("Abort", "requested "+console.Cell(c.String()), "it takes effect when the run is resumed; to cancel it: "+v.at.hints.Muster("reconcile resume").String())
	}

	for _, a := range st.Approvals() {
		rows.Add("Approved",
			fmt.Sprintf("step %d (%s%s), at %s %s", a.Step, a.ID, irreversibleNotice(a.Irreversible), v.Ago(a.At), console.Cell(a.String())),
			"withdraw with: "+v.at.hints.Approve(a.Step).Add("--withdraw").String())
	}

	rows.Add("Limit", lists.Map(st.Control.Limits(), func(c runstate.LimitChange) string { return console.Cell(c.String()) })...)
}

func (v statusView) addSuggestedCommandRows(rows *runstate.Rows) {
	st, t := v.at.status, v.at.hints.Target
	if v.State == journal.StateStopped {
		rows.AddCommands("inspect", t.Muster("journal"))
	}

	canGoOn := !v.State.Final() && v.at.unsafe == nil
	if st.Control.Paused != nil && canGoOn {
		rows.AddCommands("end pause", t.Muster("reconcile resume"))
	}

	switch {
	case v.State == journal.StateDone:
		rows.AddCommands("report", t.Muster("report cluster"))
	case v.State.Final():
		rows.AddCommands("plan again", v.flags.replanCommand(v.at.record.Plan.Problem))
	case v.at.unsafe != nil:
		rows.AddCommands("abort", t.Muster("reconcile abort").Add("--yes"))
	case v.State == journal.StatePartlyRolledBack:
		rows.AddCommands("resume", v.flags.resumeAfterRollbackCommand())
	case v.State == journal.StateRunning, v.State == journal.StateRollingBack:
		rows.AddCommands("pause", t.Muster("reconcile pause"))
	case v.hasStaleLock():
		rows.AddCommands("unlock", v.flags.unlockCommand())
		rows.AddCommands("then resume", v.resumeCommand())
	case !v.hasLiveOwner():
		v.flags.addWaysOn(rows, v.stop, st.Pass.Direction, v.canRollBack())
		return
	}

	if v.canRollBack() {
		rows.Add("roll back", v.at.hints.PreviewRollback())
	}
}

// lastVerified returns the last check that passed, and when; empty if none has.
func (v statusView) lastVerified() string {
	for _, e := range slices.Backward(v.at.record.Entries) {
		var check journal.GateDetail
		if e.Kind == journal.Gate && e.Result == string(journal.Pass) && json.Unmarshal(e.Detail, &check) == nil {
			return fmt.Sprintf("%s, at %s", check.Name, v.Ago(e.Time))
		}
	}

	return ""
}

// openActions returns what a running process has begun and not finished, and since when.
func (v statusView) openActions() (lines []string) {
	at, err := runstate.Replay(v.at.record.Plan, v.at.record.Entries)
	if err != nil || !v.State.Active() {
		return nil
	}

	for _, e := range at.Open {
		var action journal.IntentDetail
		isShownByReplacements := e.Action == runstate.RollID && len(at.Open) > 1
		if e.Decode(&action) == nil && !isShownByReplacements {
			lines = append(lines, console.Cell(action.What)+", begun at "+v.Ago(e.Time))
		}
	}

	return lines
}

// rollProgress returns the nodes done and the time left, as the roll of the step in progress last journaled them.
func (v statusView) rollProgress() string {
	for _, e := range slices.Backward(v.at.record.Entries) {
		var check journal.GateDetail
		switch {
		case !v.at.status.Begun, e.Kind == journal.Intent && e.Action == "": // the start of the step
			return ""
		case e.Kind == journal.Gate && json.Unmarshal(e.Detail, &check) == nil && check.Name == runstate.ValidationGate:
			return fmt.Sprintf("%s, as of %s", check.Reason, v.Ago(e.Time))
		}
	}

	return ""
}

// canRollBack reports whether the run has something to undo, and a rollback that does so.
func (v statusView) canRollBack() bool { return v.rollback != nil && len(v.rollback.Steps) > 0 }
