package migratecmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/migrate/verdict"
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
		m.printRun(ctx, run)
		console.Warnf(m.s.Err, "could not check whether the cluster is ready for kOps %s: %v; to repeat that: %s", kops.FirstReleaseWithoutGossip, err, m.again())
		return
	}
	m.printDone(ctx, v, &run)
}

// printDone prints the last screen, for a cluster that needs no migration. last is its last run; nil if it had none.
func (m *migration) printDone(ctx context.Context, v verdict.Verdict, last *runstate.Record) {
	if hasMigratedToNone(last) {
		m.printRun(ctx, *last)
	} else {
		fmt.Fprintf(m.s.Out, "Nothing to migrate: %s does not use gossip.\n", m.Name)
	}
	if release, err := kops.ParseAnyRelease(v.Input.Version); err == nil && !release.Has(kops.Gossip) {
		return
	}
	r := audit.ReadyFor(v.Input, v.Report, kops.FirstReleaseWithoutGossip)
	if !r.Ready {
		fmt.Fprintf(m.s.Out, "\nNot yet ready for kOps %s:\n", r.Release)
		for _, text := range slices.Concat(r.Blockers, r.Unknown) {
			console.PrintAdvice(m.s.Out, m.s.Width(), "-", text)
		}
		fmt.Fprint(m.s.Out, console.Next(m.again()))
		return
	}
	fmt.Fprintf(m.s.Out, "\nReady for kOps %s, whose update replaces the nodes again. What it changes:\n", r.Release)
	fmt.Fprintf(m.s.Out, "  %s\nThen, with kOps %s:\n", m.Shell().Muster("audit cluster").Add("--ready-for %s", r.Release), r.Release)
	if last != nil && last.Plan.Problem.Via == plan.Terraform || v.Input.Spec.Terraform {
		fmt.Fprintln(m.s.Out, "  generate and apply the Terraform as usual, the control plane before the workers")
	} else if t := v.Input.Manifest.Spec.WithOverrides(m.reader().WithKops("")); t.LifecycleOverrides != "" {
		fmt.Fprintf(m.s.Out, "  %s\nThat is a preview. kops reconcile takes no lifecycle overrides, so apply it with:\n", t.KopsUpdate())
		for _, command := range v.Input.Manifest.Spec.ReconcileCommands(t) {
			fmt.Fprintf(m.s.Out, "  %s\n", command)
		}
	} else {
		fmt.Fprintf(m.s.Out, "  %s\nThat is a preview. To apply it, add --yes.\n", m.Shell().Kops("reconcile cluster"))
	}
	if v.Input.Spec.Size(cluster.RoleControlPlane) == 1 { // see package rollout
		fmt.Fprintln(m.s.Out, "If kOps waits for a Pending pod, such as Cilium's operator, scale its old ReplicaSet to 0.")
	}
}

func hasMigratedToNone(run *runstate.Record) bool {
	if run == nil {
		return false
	}
	st, err := run.Status(lock.State{})
	return err == nil && st.Over == runstate.EndedDone && run.Plan.Problem.To == cluster.None
}

// printRun prints what a finished migration has done, and what it has left to the operator.
func (m *migration) printRun(ctx context.Context, run runstate.Record) {
	w, p, done := m.s.Out, run.Plan.Problem, reconcile.Result{Ended: runstate.EndedDone}
	fmt.Fprintf(w, "Done: %s uses DNS mode %s.", m.Name, p.DescribeTarget())
	if r, err := report.FromJournal(run.Plan, run.Entries); err == nil {
		fmt.Fprintf(w, " %s replaced in %s.", humanize.Count(r.Replacements.Total, "node"), humanize.Minutes(max(int(r.Took/time.Minute), 1)))
	}
	fmt.Fprintln(w)
	if keepsKubeconfigs(run.Plan) {
		fmt.Fprintln(w, "Kubeconfigs and service account tokens keep working.")
	} else {
		fmt.Fprintf(w, "The API has a new address. Replace every kubeconfig that still has the old one: %s\n", m.Shell().ExportKubeconfig())
	}
	m.printGossipLeftovers(w, m.findGossipLeftovers(ctx, done, p))
	m.remindOfSpecChanges(w, done, reconcile.Config{Plan: run.Plan}, 0)
	m.remindOfEtcdPin(ctx, w, done, m.store)
	fmt.Fprintf(w, "Report: %s\n", m.saveReportCommand())
}

// keepsKubeconfigs reports whether the API has the same address after a plan as before.
func keepsKubeconfigs(file plan.File) bool {
	return file.Problem.Endpoints == plan.Balancer && !file.Problem.HasServingClassic() && !slices.ContainsFunc(file.Steps, func(s plan.Planned) bool {
		return s.ID.CreatesLoadBalancer() && !file.Problem.ClientsUseNodes
	})
}
