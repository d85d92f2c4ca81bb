package runstate

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// Resume returns the command that continues a run. It has --yes unless it would ask the operator.
func (c Commands) Resume(d journal.Direction) shell.Line {
	command := c.Muster("reconcile cluster")
	switch {
	case d == journal.Back:
		command = c.Rollback()
	case d == journal.Abort:
		command = c.Muster("reconcile abort")
	case c.Lab != "":
		command = c.Muster("reconcile lab")
	case c.Short:
		command = c.Muster("migrate").Flag("--run", c.Run)
	}

	command = command.Add("%s", c.ResumeArgs)

	canAsk := c.Short && c.Lab == "" && d != journal.Abort // muster reconcile never does
	if canAsk && c.Asks {
		return command
	}
	return command.Add("--yes")
}

// ResumeAfterRollback returns the command that continues a run which was rolled back to a step. muster migrate --yes does not.
func (c Commands) ResumeAfterRollback() shell.Line {
	if c.Short && !c.Asks && c.Lab == "" {
		return c.Muster("reconcile cluster").Add("%s --yes", c.ResumeArgs)
	}
	return c.Resume(journal.Forward)
}

// ResumeWithout returns the command that continues a stopped run without one of its workloads.
func (c Commands) ResumeWithout(w journal.Workload, stop Stop, d journal.Direction) shell.Line {
	command := c.Resume(d)
	for _, pattern := range stop.PatternsWithout(w) {
		command = command.Flag("--ignore-pod", pattern)
	}

	return command
}

// Replan returns the command that begins the migration again, after its run has ended.
func (c Commands) Replan(p plan.Problem) shell.Line {
	if !c.Short || p.To != cluster.None || p.Via == plan.Lab {
		return p.ReplanCommand(c.Target)
	}

	command := c.Muster("migrate")
	if p.IsDirect() {
		command = command.Flag("--to-kops", p.ToKops.String())
	}

	return command
}

// Unlock returns the command that removes the lock of a process which has died.
func (c Commands) Unlock() shell.Line { return c.Muster("reconcile unlock").Add("--force") }

// Abort returns the command that ends a run where it is.
func (c Commands) Abort() shell.Line { return c.Muster("reconcile abort").Add("--yes") }

// WaysOn returns the commands that a stop's first instruction names.
func (c Commands) WaysOn(stop Stop, d journal.Direction, canRollBack bool) (rows Rows) {
	if !stop.Overdue {
		rows.AddCommands("resume", c.Resume(d))
	}
	if len(stop.Workloads) == 1 && len(stop.Workloads[0].IgnorePods) > 0 { // the table of several has a command for each
		rows.AddCommands("without it", c.ResumeWithout(stop.Workloads[0], stop, d))
	}

	switch {
	case !canRollBack, stop.Cluster == EtcdDataLost: // a rollback brings no data back
	case stop.Cluster == APIDown:
		rows.AddCommands("roll back", c.Rollback().Add("--yes"))
	default:
		rows = append(rows, c.PreviewRollback())
	}

	if stop.Cause == CauseChanged && d != journal.Abort {
		rows.AddCommands("abort", c.Abort())
	}

	return rows
}

// WorkloadTable returns the table of a stop that asks nothing. If it has several workloads, each has the command that goes on without it.
// That of a single one is among the commands of [Commands.WaysOn].
func (c Commands) WorkloadTable(stop Stop, d journal.Direction, kubectl shell.Target) WorkloadTable {
	table := WorkloadTable{Workloads: stop.Workloads, Kubectl: kubectl}
	if len(stop.Workloads) > 1 {
		table.Without = func(w journal.Workload) shell.Line { return c.ResumeWithout(w, stop, d) }
	}

	return table
}
