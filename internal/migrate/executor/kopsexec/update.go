package kopsexec

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// updater has the steps that run kops update cluster.
type updater struct {
	env      *step.Env
	replacer *replace.Replacer
}

func (up updater) steps() step.Table {
	update := func(onAWS step.ActionsFunc) step.Step {
		if !up.env.OnAWS() {
			return step.Step{Actions: up.updateAll, Changes: changesOfAllGroups, Needs: up.env.NeedKops()}
		}
		return step.Step{Actions: onAWS, Changes: up.updateChanges, Needs: up.env.NeedKops()}
	}

	restore := func(role cluster.Role) step.Step {
		if !up.env.OnAWS() {
			return step.Step{Actions: up.restoreAll, Changes: changesOfAllGroups, Needs: up.env.NeedOldKops()}
		}
		return step.Step{Actions: up.restoreTemplates(role), Changes: up.updateChanges, Needs: up.env.NeedOldKops()}
	}

	return step.Table{
		plan.StepUpdateWorkers:       update(up.updateWorkers),
		plan.StepUpdateWorkersHeld:   update(up.updateWorkers),
		plan.StepUpdateControlPlane:  update(up.updateControlPlane),
		plan.StepRestoreWorkers:      restore(cluster.RoleNode),
		plan.StepRestoreControlPlane: restore(cluster.RoleControlPlane),
		plan.StepNarrow:              {Actions: up.narrowWorkersRole, Changes: narrowChanges, Needs: up.env.NeedKops()},
	}
}

// updateAction returns the action that runs the plan's kops command for a step.
func (up updater) updateAction(s plan.Planned, gates ...reconcile.Gate) reconcile.Action {
	u := kopsupdate.Update{Update: up.env.Problem.Updates(s.ID)[0], Env: up.env, Kops: up.env.Kops}
	a := reconcile.Action{ID: "update", What: s.Title, Commands: []string{up.env.Kops.Command(u.Args()).String()}, Timeout: step.UpdateTimeout, Gates: gates}
	a.Do = func(ctx context.Context, logf func(string)) error {
		return up.env.MarkDoneOnSuccess(s, u.Run(ctx, logf))
	}
	return a
}

// isDone reports whether this process has run the update of a step, and the caller asks only for what is left.
func (up updater) isDone(w step.Snapshot, s plan.Planned) bool {
	return up.env.IsDoneInThisProcess(s.ID) && !w.IncludeDone
}

// rendersNone reports whether the spec has DNS mode None when a step runs. A dry run asks before the spec is edited.
func (up updater) rendersNone(w step.Snapshot, s plan.Planned) bool {
	return w.Spec.UsesNoneDNS() || up.env.ComesAfter(s, func(id plan.StepID) bool { return id.SpecEdit() == plan.SpecEdit{Part: plan.SpecDNSMode} })
}

func (up updater) updateWorkers(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if v, _ := checkWorkerTemplates(ctx, w); v == journal.Pass && up.isDone(w, s) {
		return nil, nil
	}
	return []reconcile.Action{up.updateAction(s, up.workerTemplatesGate(), up.env.NewNodesJoinGate())}, nil
}

func (up updater) workerTemplatesGate() reconcile.Gate {
	return up.env.VerdictGate("the workers' launch templates have IP addresses for the API", time.Minute, checkWorkerTemplates)
}

// checkWorkerTemplates checks that each worker group would boot from a list of addresses, without gossip.
func checkWorkerTemplates(_ context.Context, w step.Snapshot) (journal.Verdict, string) {
	for _, g := range w.GroupsOf(cluster.RoleNode) {
		switch path := bootconfig.Path(g.Template.Boot); path {
		case cloud.BootAddresses: // as it should be
		case cloud.BootUnknown:
			return journal.Unknown, "the user data of " + g.Name + " could not be read"
		default:
			return journal.Fail, fmt.Sprintf("the launch template of %s has no addresses (boot path: %s)", g.Name, path)
		}

		if len(g.Template.Boot.APIServerIPs) == 0 {
			return journal.Fail, "the launch template of " + g.Name + " has no address for the API server"
		}

		config, known := w.Configs[g.Name]
		switch {
		case w.Spec.UsesNoneDNS() && !known:
			return journal.Unknown, "the node configuration of " + g.Name + " could not be read"
		case w.Spec.UsesNoneDNS() && config.Gossip:
			return journal.Fail, "the node configuration of " + g.Name + " still uses gossip"
		}
	}

	return journal.Pass, "new workers do not need gossip to find the API"
}

func (up updater) updateControlPlane(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	release := up.env.Problem.Release()
	none, name := up.rendersNone(w, s), "the control plane's launch templates are from kOps "+release.String()
	if none {
		name += " and do not use gossip"
	}

	rendered := func(_ context.Context, w step.Snapshot) (journal.Verdict, string) {
		return checkControlPlaneTemplates(w, release, none)
	}
	if v, _ := rendered(ctx, w); v == journal.Pass && up.isDone(w, s) {
		return nil, nil
	}

	gates := []reconcile.Gate{up.env.VerdictGate(name, time.Minute, rendered)}
	if up.env.UpdatesWorkers(s) {
		gates = append(gates, up.workerTemplatesGate())
	}

	return []reconcile.Action{up.updateAction(s, append(gates, up.env.NewNodesJoinGate())...)}, nil
}

// checkControlPlaneTemplates checks that a release has rendered the control plane's launch templates and, if none is
// set, that they do not use gossip.
func checkControlPlaneTemplates(w step.Snapshot, release kops.Release, none bool) (journal.Verdict, string) {
	groups, old := w.GroupsOf(cluster.RoleControlPlane), problem.OldNodeupGroups(w.Spec, w.Cloud)
	for _, g := range groups {
		config, known := w.Configs[g.Name]
		switch {
		case !known:
			return journal.Unknown, "the node configuration of " + g.Name + " could not be read"
		case config.Gossip && none:
			return journal.Fail, "the node configuration of " + g.Name + " still uses gossip"
		case g.Template.Boot == nil:
			return journal.Unknown, "the user data of " + g.Name + " could not be read"
		}

		// OldNodeupGroups leaves out the groups that have their own instance profile.
		if r, err := kops.ParseRelease(cmp.Or(g.Template.Boot.KopsVersion, w.Version)); err == nil && r < release {
			old = append(old, g)
		}
	}

	if len(old) > 0 {
		return journal.Fail, "the launch template of " + old[0].Name + " does not run nodeup of kOps " + release.String()
	}

	return journal.Pass, "in " + humanize.Count(len(groups), "instance group")
}

func (up updater) narrowWorkersRole(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	permissionsRemoved := up.env.StateCheck(func(s plan.State) bool { return !s.WorkersCanListInstances },
		"the role lacks a permission that such a worker needs", "the role still allows listing instances and reading the state store")
	if v, _ := permissionsRemoved(ctx, w); v == journal.Pass && !w.IncludeDone {
		return nil, nil
	}

	a := up.updateAction(s, up.env.VerdictGate("the workers' IAM role does not allow a gossip worker to boot", time.Minute, permissionsRemoved), up.env.NewNodesJoinGate())
	runKops := a.Do
	a.Do = func(ctx context.Context, logf func(string)) error {
		if err := up.env.RequireUnused(ctx, logf, step.OldWorkerSetup); err != nil {
			return err
		}
		return runKops(ctx, logf)
	}

	return []reconcile.Action{a}, nil
}
