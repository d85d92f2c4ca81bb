package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// There are two ways to the first kOps without gossip: a migration with that release, which is the direct way, and an upgrade after the
// migration. This file offers the first, and leads to the second.

const nextKops = kops.FirstReleaseWithoutGossip

// offerDirectWay asks in a terminal whether to take the direct way, if the audit allows it and no flag has chosen a kOps. It reports
// whether the operator has agreed.
func (m *migration) offerDirectWay(ctx context.Context, seen *observe.Cluster, v verdict.Verdict) (agreed bool, err error) {
	hasChosen := slices.ContainsFunc([]string{cmdflags.ToKopsFlag, kopsFlag, runFlag}, m.cmd.Flags().Changed)
	if hasChosen || m.yes || !m.mayChange() {
		return false, nil
	}

	saved, isAllowed := v.MinutesSavedBy(ctx, seen, nextKops, m.accepted)
	if !isAllowed {
		return false, nil
	}

	offer := fmt.Sprintf("kOps %s can migrate this cluster. That replaces each node once instead of twice, and saves about %s. %s.",
		nextKops, humanize.Minutes(saved), plan.DirectWayCaveat)
	for _, line := range console.FillParagraph(offer, m.s.Width()) {
		fmt.Fprintln(m.s.Err, line)
	}

	agreed, err = question.Confirm(ctx, m.s, fmt.Sprintf("Go straight to kOps %s?", nextKops))
	m.wasOfferedDirectWay = true
	if agreed {
		m.answers.toKops = nextKops
	}

	return agreed, err
}

// printWayToNextKops says, before a migration that stops short of the first kOps without gossip, what else that one needs. If there
// is nothing, it names the direct way.
func (m *migration) printWayToNextKops(ctx context.Context, w io.Writer, seen *observe.Cluster, v verdict.Verdict) {
	if v.Problem.IsDirect() || m.wasOfferedDirectWay {
		return
	}

	if needs := v.Report.NeededForNextKops(); len(needs) > 0 {
		fmt.Fprintf(w, "\nALSO NEEDED FOR kOps %s\n", nextKops)
		for _, text := range needs {
			console.PrintAdvice(w, m.s.Width(), "-", text)
		}
		return
	}

	if saved, isAllowed := v.MinutesSavedBy(ctx, seen, nextKops, m.accepted); isAllowed {
		fmt.Fprintf(w, "kOps %s replaces every node again. To go straight to it, add --%s %[1]s;\nthat saves about %[3]s, but %[4]s.\n",
			nextKops, cmdflags.ToKopsFlag, humanize.Minutes(saved), plan.DirectWayCaveat)
	}
}

// describeUpgrade returns a line on whether a cluster that has left gossip is ready for the first kOps without gossip, and the tasks that
// lead there. It returns nothing for a cluster that has that kOps. last is its last run; nil if it had none.
func (m *migration) describeUpgrade(seen *observe.Cluster, v verdict.Verdict, last *runstate.Record) (readiness string, tasks []task) {
	canUpgrade := v.CanPlanUpgrade(seen, nextKops)
	release, err := kops.ParseAnyRelease(v.Input.Version)
	hasNextKops := err == nil && release >= nextKops

	switch {
	case hasNextKops && canUpgrade:
		return fmt.Sprintf("Some nodes do not have kOps %s yet.\n", nextKops), []task{newTask("Finish the upgrade:", m.upgradeCommand(last))}
	case hasNextKops:
		return "", nil
	}

	r := audit.ReadyFor(v.Input, v.Report, nextKops)
	if !r.Ready {
		for _, text := range r.Blockers {
			tasks = append(tasks, newTask("Fix this blocker: "+text))
		}
		for _, text := range r.Unknown {
			tasks = append(tasks, newTask("Find out what Muster could not check: "+text))
		}
		return fmt.Sprintf("Not yet ready for kOps %s: see the tasks below.\n", nextKops), append(tasks, newTask("Check the cluster again:", m.again()))
	}

	readiness = fmt.Sprintf("Ready for kOps %s: Muster has found nothing that blocks the upgrade.\n", nextKops)
	if canUpgrade {
		text := fmt.Sprintf("Upgrade to kOps %s, which replaces the nodes again. This shows the plan first:", nextKops)
		return readiness, []task{newTask(text, m.upgradeCommand(last))}
	}
	return readiness, m.tasksOfUpgradeByKops(v, ranVia(last) == plan.Terraform)
}

// ranVia returns the tool that has applied the changes of a run; empty if there was none.
func ranVia(run *runstate.Record) plan.Executor {
	if run == nil {
		return ""
	}
	return run.Plan.Problem.Via
}

// flagsOfTheCluster are the remembered flags that say how the cluster is managed, and so hold for its next run too.
var flagsOfTheCluster = []string{overridesFlag, "target-dir", terraformFlag, "terraform-root", "terraform-module"}

// upgradeCommand returns the command that upgrades the cluster. It has the flags of this one, except those that only leaving gossip
// needs, and says how the last run has updated the cluster.
func (m *migration) upgradeCommand(last *runstate.Record) shell.Line {
	onlyForGossip := []string{kopsFlag, kopsBeforeFlag, "create-balancer", "no-bridge"}
	command := m.Shell().Muster("migrate").Add("--%s %s", cmdflags.ToKopsFlag, nextKops)
	command = command.Add("%s", m.typedFlags(slices.Concat(onlyForGossip, flagsOfTheCluster, []string{cmdflags.ToKopsFlag, "via"})...))

	ask, _ := m.planOptions() // parse has checked them
	via := ask.Via
	if last != nil && (ranVia(last) == plan.Terraform || last.Plan.Problem.DespiteTerraform != "") {
		via = cmp.Or(via, ranVia(last))
	}
	command = command.Flag("--via", string(via))

	for _, name := range flagsOfTheCluster {
		f := m.flags.named(name)
		command = command.Add("%s", formatFlag(f.flag, f.values))
	}

	return command
}

// tasksOfUpgradeByKops returns the tasks for a cluster that Muster cannot upgrade, such as one outside AWS.
func (m *migration) tasksOfUpgradeByKops(v verdict.Verdict, viaTerraform bool) []task {
	tasks := []task{newTask(fmt.Sprintf("Read what kOps %s changes. Its update replaces the nodes again:", nextKops), m.Shell().Muster("audit cluster").Add("--ready-for %s", nextKops))}
	spec := v.Input.Manifest.Spec
	t := spec.WithOverrides(m.reader().WithKops(""))
	switch {
	case viaTerraform || v.Input.Spec.Terraform:
		tasks = append(tasks, newTask(fmt.Sprintf("Generate the Terraform with kOps %s, and apply it as usual, the control plane before the workers.", nextKops)))
	case t.LifecycleOverrides != "":
		tasks = append(tasks, newTask(fmt.Sprintf("Preview the upgrade with kOps %s:", nextKops), t.KopsUpdate()),
			newTask("Apply it with these commands, since kops reconcile takes no lifecycle overrides:", spec.ReconcileCommands(t)...))
	default:
		tasks = append(tasks, newTask(fmt.Sprintf("Preview the upgrade with kOps %s, and then add --yes to apply it:", nextKops), m.Shell().Kops("reconcile cluster")))
	}

	if v.Input.Spec.Size(cluster.RoleControlPlane) == 1 { // see package rollout
		tasks[len(tasks)-1].note = "If kOps waits for an add-on's Pending pod, scale its old ReplicaSet to 0."
	}

	return tasks
}
