package migratecmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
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
		why := fmt.Sprintf("Muster could not check whether the cluster is ready for kOps %s (%s). Repeat the check:", kops.FirstReleaseWithoutGossip, humanize.FirstLine(err))
		m.printRun(ctx, run, "", []task{newTask(why, m.again())})
		return
	}

	m.printDone(ctx, v, &run)
}

// printDone prints the last screen, for a cluster that needs no migration. last is its last run; nil if it had none.
func (m *migration) printDone(ctx context.Context, v verdict.Verdict, last *runstate.Record) {
	readiness, upgrade := m.describeUpgrade(v, last != nil && last.Plan.Problem.Via == plan.Terraform)
	if hasMigratedToNone(last) {
		m.printRun(ctx, *last, readiness, upgrade)
		return
	}

	fmt.Fprintf(m.s.Out, "Nothing to migrate: %s does not use gossip.\n%s", m.Name, readiness)
	printTasks(m.s.Out, m.s.Width(), upgrade)
}

// describeUpgrade returns a line on whether the cluster is ready for the first kOps without gossip, and the tasks that lead there. It
// returns nothing for a cluster that has that kOps.
func (m *migration) describeUpgrade(v verdict.Verdict, viaTerraform bool) (readiness string, tasks []task) {
	if release, err := kops.ParseAnyRelease(v.Input.Version); err == nil && !release.Has(kops.Gossip) {
		return "", nil
	}

	r := audit.ReadyFor(v.Input, v.Report, kops.FirstReleaseWithoutGossip)
	if !r.Ready {
		for _, text := range r.Blockers {
			tasks = append(tasks, newTask("Fix this blocker: "+text))
		}
		for _, text := range r.Unknown {
			tasks = append(tasks, newTask("Find out what Muster could not check: "+text))
		}
		return fmt.Sprintf("Not yet ready for kOps %s: see the tasks below.\n", r.Release), append(tasks, newTask("Check the cluster again:", m.again()))
	}

	tasks = []task{newTask(fmt.Sprintf("Read what kOps %s changes. Its update replaces the nodes again:", r.Release), m.Shell().Muster("audit cluster").Add("--ready-for %s", r.Release))}
	spec := v.Input.Manifest.Spec
	t := spec.WithOverrides(m.reader().WithKops(""))
	switch {
	case viaTerraform || v.Input.Spec.Terraform:
		tasks = append(tasks, newTask(fmt.Sprintf("Generate the Terraform with kOps %s, and apply it as usual, the control plane before the workers.", r.Release)))
	case t.LifecycleOverrides != "":
		tasks = append(tasks, newTask(fmt.Sprintf("Preview the upgrade with kOps %s:", r.Release), t.KopsUpdate()),
			newTask("Apply it with these commands, since kops reconcile takes no lifecycle overrides:", spec.ReconcileCommands(t)...))
	default:
		tasks = append(tasks, newTask(fmt.Sprintf("Preview the upgrade with kOps %s, and then add --yes to apply it:", r.Release), m.Shell().Kops("reconcile cluster")))
	}

	if v.Input.Spec.Size(cluster.RoleControlPlane) == 1 { // see package rollout
		tasks[len(tasks)-1].note = "If kOps waits for an add-on's Pending pod, scale its old ReplicaSet to 0."
	}

	return fmt.Sprintf("Ready for kOps %s: Muster has found nothing that blocks the upgrade.\n", r.Release), tasks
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

	tasks = append(tasks, newTask(fmt.Sprintf("Switch your pipelines to kOps %s or later, and enable them again.", p.Release())))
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

	fmt.Fprintf(w, "The migration replaced %s in %s.\n%s\n", humanize.Count(r.Replacements.Total, "node"), formatRunTime(r.Took), r.DescribeAvailability())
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
