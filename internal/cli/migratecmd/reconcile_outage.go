package migratecmd

import (
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// While the API is down, every view says why, shows the successors, and ends with the commands that bring it back.

func addOutageRows(rows *runstate.Rows, o journal.Outage) {
	rows.Add("Outage", o.Headline())
	rows.Add("Successor", o.Details()...)
}

// addOutage adds the rows of a status during an outage.
func (v statusView) addOutage(rows *runstate.Rows) {
	rows.Add("Current", console.Cell(v.Step))
	if v.Reason != "" {
		rows.Add("Reason", console.Cell(v.Reason))
	}

	addOutageRows(rows, *v.Outage)
	if v.rollback != nil {
		rows.Add("Rollback", console.Cell(v.rollback.Summary()))
	}

	*rows = append(*rows, "")
	direction, overdue := v.at.status.Pass.Direction, v.Outage.IsOverdue(v.AsOf)

	needsRollback := direction == journal.Forward && overdue
	switch {
	case v.hasLiveOwner() && !needsRollback:
		rows.AddCommands("follow", v.at.hints.Status())
		return
	case v.hasLiveOwner():
		rows.Add("first", "interrupt the process")
	case v.hasStaleLock():
		rows.AddCommands("first", v.flags.unlockCommand())
	}

	v.flags.addWaysOn(rows, v.at.record.Stop(v.Outage, v.AsOf), direction, v.canRollBack())
}
