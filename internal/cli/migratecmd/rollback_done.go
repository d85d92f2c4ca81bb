package migratecmd

import (
	"context"
	"fmt"
	"io"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
)

// printRollbackResult prints what a finished rollback has done, and what it has left to the operator. reached is the step that the
// migration had reached.
func (o *reconcileOptions) printRollbackResult(ctx context.Context, s console.Streams, cfg reconcile.Config, reached int) {
	run, err := readRun(ctx, s, cfg)
	var r report.Migration
	if err == nil {
		r, err = report.FromJournal(run.Plan, run.Entries)
	}
	if err != nil {
		fmt.Fprintf(s.Out, "The duration, the API's availability and what you have given up are unknown: %s\n", humanize.FirstLine(err))
	} else {
		printRollbackMeasurements(s.Out, r, cfg.Plan.Problem)
	}

	account := runstate.AccountOf(run.Entries)
	printAccount(s.Out, s.Width(), account)

	tasks := o.restoreEditsTasks(account, run.ID)
	if editsSpec(cfg.Plan.Problem, cfg.Plan.Steps[cfg.To:max(cfg.To, reached)]) || len(account.Kept) > 0 {
		tasks = append(tasks, o.copySpecChangesTask())
	}
	if version := cfg.Plan.KopsVersion(); cfg.To == 0 && version != "" && cfg.Plan.Problem.Via != plan.Lab {
		tasks = append(tasks, newTask(fmt.Sprintf("Keep your pipelines on kOps %s, and enable them again.", version)))
	}
	printTasks(s.Out, s.Width(), append(tasks, newTask("Optionally, save the report of the run:", o.saveReportCommand())))
}

func printRollbackMeasurements(w io.Writer, r report.Migration, p plan.Problem) {
	replaced := 0
	for _, n := range r.ReplacedInLastPass(journal.Back) {
		replaced += n
	}
	fmt.Fprintf(w, "The rollback replaced %s. Together with the %s, it took %s.\n%s\n", humanize.Count(replaced, "node"), p.Noun(), formatRunTime(r.Took), r.DescribeAvailability())
}

// printRollbackDifferences prints how a cluster on AWS differs from the state before the run, after a rollback of all steps. leftovers is
// what that rollback could not restore.
func printRollbackDifferences(w io.Writer, result reconcile.Result, cfg reconcile.Config, leftovers []string) {
	if result.Ended != runstate.EndedRolledBack {
		return
	}

	for _, what := range leftovers {
		fmt.Fprintf(w, "Not restored: %s\n", what)
	}

	if p := cfg.Plan.Problem; cfg.To == 0 && p.Via == plan.Kops && !p.UpdatesAllRoles() {
		these := "These differ from before the run, and do no harm"
		if result.Workloads.HasLosses() { // which the replacement of nodes has caused
			these = "These also differ from before the run"
		}
		fmt.Fprint(w, these+": the nodes that were replaced,\n"+
			"the launch templates' versions, and files in the state store that only Muster\n"+
			"or the newer kOps reads.\n")
	}
}

func readRun(ctx context.Context, s console.Streams, cfg reconcile.Config) (runstate.Record, error) {
	defer s.BeginShortWait(readingTheStore).End()

	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	return runstate.Read(ctx, cfg.Store, cfg.Plan.Problem.Cluster, runstate.RunID(cfg.Plan))
}
