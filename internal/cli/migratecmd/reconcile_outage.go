package migratecmd

import (
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

// While the API is down, every view says why, shows the successors, and ends with one command.

func addOutageRows(rows *runstate.Rows, o journal.Outage) {
	rows.Add("Outage", o.Headline())
	rows.Add("Successor", o.Details()...)
}

// addOutageCommand adds the command that brings the API back: the rollback if that is due, and otherwise the run itself.
func (f *runFlags) addOutageCommand(rows *runstate.Rows, d journal.Direction, rollBack bool) {
	if d == journal.Forward && rollBack {
		rows.AddCommands("roll back", f.commands().Rollback().Add("--yes"))
		return
	}
	rows.AddCommands("resume", f.resumeCommand(d))
}

// describeOutage returns the last lines of a run that has ended while the API is down.
func (o *reconcileOptions) describeOutage(r reconcile.Result, cfg reconcile.Config) string {
	var rows runstate.Rows
	addOutageRows(&rows, *r.Outage)
	rows = append(rows, "")
	o.addOutageCommand(&rows, cfg.Direction, r.CanRollBack && r.Outage.IsOverdue(time.Now()))
	return rows.String()
}

// addOutage adds the rows of a status during an outage.
func (v statusView) addOutage(rows *runstate.Rows) {
	rows.Add("Current", console.Cell(v.Step))
	if v.Reason != "" {
		rows.Add("Reason", console.Cell(v.Reason))
	}
	addOutageRows(rows, *v.Outage)
	*rows = append(*rows, "")
	direction, overdue := v.at.status.Pass.Direction, v.Outage.IsOverdue(v.AsOf)
	rollback, offered := v.availableRollback()
	switch {
	case v.hasLiveOwner() && (direction != journal.Forward || !overdue):
		rows.AddCommands("follow", v.at.hints.Status())
		return
	case v.hasLiveOwner():
		rows.Add("first", "interrupt the process")
	case v.hasStaleLock():
		rows.AddCommands("first", v.flags.unlockCommand())
	}
	v.flags.addOutageCommand(rows, direction, overdue && offered && len(rollback.Steps) > 0)
}
