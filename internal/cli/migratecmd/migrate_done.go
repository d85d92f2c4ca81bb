package migratecmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// printResult prints the last screen of a run that has just migrated the cluster. That cannot fail any more.
func (m *migration) printResult(ctx context.Context, run runstate.Record) {
	seen, err := m.Observe(ctx, m.s, statestore.CloudTimeout)
	var v verdict.Verdict
	if err == nil {
		v, err = m.check(ctx, seen)
	}

	fmt.Fprintln(m.s.Out)
	if err != nil {
		why := fmt.Sprintf("Muster could not check whether the cluster is ready for kOps %s (%s). Repeat the check:", nextKops, humanize.FirstLine(err))
		m.printRun(ctx, run, "", []task{newTask(why, m.again())})
		return
	}

	m.printDone(ctx, seen, v, &run)
}

// printDone prints the last screen, for a cluster that needs no migration. last is its last run; nil if it had none.
func (m *migration) printDone(ctx context.Context, seen *observe.Cluster, v verdict.Verdict, last *runstate.Record) {
	readiness, upgrade := m.describeUpgrade(seen, v, last)
	if hasMigratedToNone(last) {
		m.printRun(ctx, *last, readiness, upgrade)
		return
	}

	fmt.Fprintf(m.s.Out, "Nothing to migrate: %s does not use gossip.\n%s", m.Name, readiness)
	printTasks(m.s.Out, m.s.Width(), upgrade)
}

func hasMigratedToNone(run *runstate.Record) bool {
	if run == nil {
		return false
	}
	st, err := run.Status(lock.State{})
	return err == nil && st.Over == runstate.EndedDone && run.Plan.Problem.To == cluster.None
}

// printRun prints what a finished migration has done, and what it has left to the operator. readiness and upgrade are the results of
// [migration.describeUpgrade].
func (m *migration) printRun(ctx context.Context, run runstate.Record, readiness string, upgrade []task) {
	w, p := m.s.Out, run.Plan.Problem
	fmt.Fprintf(w, "Done: %s uses DNS mode %s.\n", m.Name, p.DescribeTarget())
	printMeasurements(w, run)
	account := runstate.AccountOf(run.Entries)
	untold := account
	untold.Kept = nil // a task below lists these
	printAccount(w, m.s.Width(), untold)

	var tasks []task
	if keepsKubeconfigs(run.Plan) {
		fmt.Fprintln(w, "Kubeconfigs and service account tokens keep working.")
	} else {
		fmt.Fprintln(w, "The API has a new address.")
		tasks = append(tasks, newTask("Replace every kubeconfig that still has the old address:", m.Shell().ExportKubeconfig()))
	}

	fmt.Fprint(w, readiness)
	tasks = append(tasks, m.restoreEditsTasks(account, run.ID)...)
	if editsSpec(p, run.Plan.Steps) || len(account.Kept) > 0 {
		tasks = append(tasks, m.copySpecChangesTask())
	}

	tasks = append(tasks, newTask(fmt.Sprintf("Switch your pipelines to kOps %s or later, and enable them again.", p.MigratingKops())))
	if notice := m.describeEtcdPin(ctx, m.store); notice != "" {
		tasks = append(tasks, newTask(notice))
	}

	tasks = append(tasks, upgrade...)

	left := m.findGossipLeftovers(ctx, reconcile.Result{Ended: runstate.EndedDone}, p)
	printTasks(w, m.s.Width(), append(tasks, left.optionalTasks(m.saveReportCommand(), m.verifiedShell())...))
}

// printMeasurements prints how many nodes a finished migration has replaced, how long it took, and what the probes have measured.
func printMeasurements(w io.Writer, run runstate.Record) {
	r, err := report.FromJournal(run.Plan, run.Entries)
	if err != nil {
		fmt.Fprintf(w, "The duration and the API's availability are unknown: %s\n", humanize.FirstLine(err))
		return
	}

	fmt.Fprintf(w, "The %s replaced %s in %s.\n%s\n", run.Plan.Problem.Noun(), humanize.Count(r.Replacements.Total, "node"), formatRunTime(r.Took), r.DescribeAvailability())
	printWorkloads(w, r.Workloads)
}

func formatRunTime(d time.Duration) string { return humanize.Minutes(max(int(d/time.Minute), 1)) }

// optionalTasks returns the saving of the report, and the removal of what is left of gossip. The audit has a command for each object.
func (l leftovers) optionalTasks(saveReport shell.Line, t shell.Target) []task {
	tasks := []task{newTask("Optionally, save the report of the migration:", saveReport)}
	if len(l.Found) > 0 {
		text := fmt.Sprintf("Optionally, save the report, and review %s left over from gossip:", humanize.Count(len(l.Found), "object"))
		tasks[0] = newTask(text, saveReport, t.Muster("audit cluster").Flag("--kubeconfig", t.Kubeconfig))
	}

	if l.Unknown != "" {
		tasks = append(tasks, newTask(fmt.Sprintf("Optionally, look for objects that gossip has left. Muster could not (%s):", l.Unknown), shell.Command("muster explain MU329")))
	}
	return tasks
}

// keepsKubeconfigs reports whether the API has the same address after a plan as before.
func keepsKubeconfigs(file plan.File) bool {
	return file.Problem.Endpoints == plan.Balancer && !file.Problem.HasServingClassic() && !slices.ContainsFunc(file.Steps, func(s plan.Planned) bool {
		return s.ID.CreatesLoadBalancer() && !file.Problem.ClientsUseNodes
	})
}
