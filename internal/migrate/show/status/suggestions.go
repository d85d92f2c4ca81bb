package status

import (
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// Suggestions returns the commands to type next.
func (v View) Suggestions() runstate.Rows {
	if v.Outage != nil {
		return v.suggestDuringOutage()
	}
	if prompt, ok := v.approvalPrompt(); ok {
		return prompt.Answers(v.Commands, v.resumeAfterApproval())
	}

	var rows runstate.Rows
	c, direction := v.Commands, v.Status.Pass.Direction
	if v.State == journal.StateStopped {
		rows.AddCommands("inspect", c.Muster("journal"))
	}

	canGoOn := !v.State.Final() && v.Unsafe == nil
	if v.Status.Control.Paused != nil && canGoOn {
		rows.AddCommands("end pause", c.Muster("reconcile resume"))
	}

	switch {
	case v.State == journal.StateDone:
		rows.AddCommands("report", c.Muster("report cluster"))
	case v.State.Final():
		rows.AddCommands("plan again", c.Replan(v.Record.Plan.Problem))
	case v.Unsafe != nil:
		rows.AddCommands("abort", c.Abort())
	case v.State == journal.StatePartlyRolledBack:
		rows.AddCommands("resume", c.ResumeAfterRollback())
	case v.State == journal.StateRunning, v.State == journal.StateRollingBack:
		rows.AddCommands("pause", c.Muster("reconcile pause"))
	case v.hasStaleLock():
		rows.AddCommands("unlock", c.Unlock())
		rows.AddCommands("then resume", c.Resume(direction))
	case !v.hasLiveOwner():
		return append(rows, c.WaysOn(v.Stop, direction, v.CanRollBack())...)
	}

	if v.CanRollBack() {
		rows = append(rows, c.PreviewRollback())
	}

	return rows
}

// resumeAfterApproval returns the command that starts the run again; empty while a process waits.
func (v View) resumeAfterApproval() shell.Line {
	resume := v.Commands.Resume(v.Status.Pass.Direction)
	switch {
	case v.hasLiveOwner():
		return shell.Line{}
	case v.hasStaleLock():
		return shell.Chain(v.Commands.Unlock(), resume)
	}

	return resume
}

// suggestDuringOutage returns the commands that bring the API back.
func (v View) suggestDuringOutage() (rows runstate.Rows) {
	direction := v.Status.Pass.Direction
	needsRollback := direction == journal.Forward && v.Outage.IsOverdue(v.AsOf)

	switch {
	case v.hasLiveOwner() && !needsRollback:
		rows.AddCommands("follow", v.Commands.Status())
		return rows
	case v.hasLiveOwner():
		rows.Add("first", "interrupt the process")
	case v.hasStaleLock():
		rows.AddCommands("first", v.Commands.Unlock())
	}

	return append(rows, v.Commands.WaysOn(v.Record.Stop(v.Outage, v.AsOf), direction, v.CanRollBack())...)
}
