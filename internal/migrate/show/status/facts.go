package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Facts returns the rows about the run, its process and its current step.
func (v View) Facts() runstate.Rows {
	rows := v.runAndLockRows()
	if v.Outage != nil {
		return append(rows, v.outageFacts()...)
	}
	if prompt, ok := v.approvalPrompt(); ok {
		return slices.Concat(rows, v.RequestRows(), prompt.Facts(v.Commands))
	}

	rows = append(rows, v.StepRows()...)
	rows.AddAdvice("Your edits", runstate.AccountOf(v.Record.Entries).Reminder(v.Commands.Target, v.Record.ID)...)

	return append(rows, v.RequestRows()...)
}

func (v View) runAndLockRows() (rows runstate.Rows) {
	st, p := v.Status, v.Record.Plan.Problem
	rows.Add("Run", fmt.Sprintf("%s of %s, %s", st.Run, st.Cluster, p.DescribeModes()))

	owner := humanize.Cell(st.Lock.Owner)
	switch {
	case v.hasLiveOwner():
		rows.Add("Process", fmt.Sprintf("%s, which took the lock at %s", owner, v.Ago(st.Lock.Since)))
	case v.hasStaleLock():
		rows.Add("Process", fmt.Sprintf("none: %s has died, and its lock expires in %s", owner, humanize.Duration(st.Lock.Expires.Sub(v.AsOf).Round(time.Second))))
	case !v.State.Final():
		rows.Add("Process", "none")
	}

	canBeResumed := !v.State.Final() && !v.hasLiveOwner()
	if args := v.ForeignArgs; !args.IsZero() && canBeResumed {
		rows.Add("Flags", args.String(), "not from this machine, and they choose what runs: check them, and pass them again")
	}

	var temporary []string
	for _, s := range v.Record.Plan.Steps {
		if s.Temporary && slices.Contains(st.Temporary, s.ID) {
			temporary = append(temporary, fmt.Sprintf("step %d (%s): %s", s.Number, s.ID, s.Title))
		}
	}

	for _, id := range st.Temporary { // those of a rollback
		if !slices.ContainsFunc(v.Record.Plan.Steps, func(s plan.Planned) bool { return s.ID == id }) {
			temporary = append(temporary, string(id))
		}
	}

	rows.Add("Temporary", temporary...)

	return rows
}

// StepRows returns the rows about the step in progress, or else the next one, and about a rollback from there.
func (v View) StepRows() (rows runstate.Rows) {
	add := func(label, text string) {
		if text != "" {
			rows.Add(label, humanize.Cell(text))
		}
	}

	st := v.Status
	next, _ := st.Next()

	if st.Begun {
		add("Current", v.Step)
	} else {
		add("Next", v.Step)
	}

	rows.Add("Reason", lists.Map(v.Reasons(), humanize.Cell)...)
	if v.Unsafe != nil {
		add("Resume", "not possible: "+v.Unsafe.What)
	}

	rows.Add("Working on", v.openActions()...)
	if w := st.WaitsFor; w.What != "" {
		add("Waiting for", w.What+", since "+v.Ago(w.Since))
	}
	add("Nodes", v.rollProgress())
	if end := v.SoakEnd(); !end.IsZero() {
		rows.AddAdvice("Soak", v.describeSoak(end), "to end it now: "+v.Commands.EndSoak().String())
	}
	add("Instances", v.describeExtraInstances())
	add("Downtime", v.Record.Plan.DowntimeOf(next).Description)

	if !v.Stop.Urgent { // the check may not hold any more
		add("Last passed", v.lastVerified())
	}
	add("Time left", st.TimeLeft.String())
	if v.Rollback != nil {
		add("Rollback", v.Rollback.Summary())
	}
	if v.CanRollBack() {
		rows.Add("", "steps: "+plan.JoinIDs(v.Rollback.IDs), v.Record.Plan.Headline().DescribeRollback())
	}

	return rows
}

// Reasons says why the run is in its state. The reasons of workloads are in their table, so for them it has only what the cleanup has
// reported about them.
func (v View) Reasons() []string {
	workloads := v.Stop.Workloads
	switch {
	case v.Reason == "":
		return nil
	case len(workloads) == 0 || v.Stop.Cause != runstate.CauseWorkload:
		return []string{v.Reason}
	}

	var end journal.EndedDetail
	_ = v.Record.Entries[len(v.Record.Entries)-1].Decode(&end) // the stop's workloads are from there

	lines := []string{DescribeWorkloadStop(workloads)}
	for _, line := range strings.Split(end.Why, "\n")[1:] {
		if slices.ContainsFunc(workloads, func(w journal.Workload) bool { return strings.Contains(line, w.Name) }) {
			lines = append(lines, line)
		}
	}

	return lines
}

// RequestRows returns what operators have asked of the run, unless the state says so already.
func (v View) RequestRows() (rows runstate.Rows) {
	st := v.Status
	if v.State.Final() {
		return nil
	}

	showsPause := v.State == journal.StatePaused || v.State == journal.StatePausing
	if c := st.Control.Paused; c != nil && !showsPause {
		rows.Add("Pause", "requested "+humanize.Cell(c.String()))
	}
	if c := st.Control.Abort; c != nil && v.State != journal.StateAborting {
		rows.Add("Abort", "requested "+humanize.Cell(c.String()))
		rows.AddAdvice("", "it takes effect when the run is resumed; to cancel it: "+v.Commands.Muster("reconcile resume").String())
	}

	for _, a := range st.Approvals() {
		rows.Add("Approved", fmt.Sprintf("step %d (%s%s), at %s %s", a.Step, a.ID, runstate.IrreversibleNotice(a.Irreversible), v.Ago(a.At), humanize.Cell(a.String())))
		rows.AddAdvice("", "withdraw with: "+v.Commands.Approve(a.Step).Add("--withdraw").String())
	}

	rows.Add("Limit", lists.Map(st.Control.Limits(), func(c runstate.LimitChange) string { return humanize.Cell(c.String()) })...)

	return rows
}

// outageFacts takes the place of the rows about the step while the API is down.
func (v View) outageFacts() (rows runstate.Rows) {
	rows.Add("Current", humanize.Cell(v.Step))
	if v.Reason != "" {
		rows.Add("Reason", humanize.Cell(v.Reason))
	}

	rows = append(rows, v.OutageRows()...)
	if v.Rollback != nil {
		rows.Add("Rollback", humanize.Cell(v.Rollback.Summary()))
	}

	return rows
}

// OutageRows says why the API is down, and shows the successors. It is empty while the API works.
func (v View) OutageRows() (rows runstate.Rows) {
	if v.Outage != nil {
		rows.Add("Outage", v.Outage.Headline())
		rows.Add("Successor", v.Outage.Details()...)
	}

	return rows
}

// DescribeWorkloadStop says in a few words which workloads have stopped a run. Their table has the reasons.
func DescribeWorkloadStop(workloads []journal.Workload) string {
	which := humanize.Cell(workloads[0].Name)
	if len(workloads) > 1 {
		which += " and " + humanize.Count(len(workloads)-1, "more workload")
	}

	return which + " cannot move to other nodes"
}
