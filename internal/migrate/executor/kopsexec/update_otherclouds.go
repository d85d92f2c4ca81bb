package kopsexec

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// updateAll returns the kOps update of all instance groups.
func (up updater) updateAll(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	none, mode := up.rendersNone(w, s), "the spec's DNS mode"
	if none {
		mode = "DNS mode None"
	}

	rendered := func(s plan.State) bool {
		s.SpecDNSNone = s.SpecDNSNone || none
		return s.WorkerTemplates == plan.ClassSet(up.env.Problem.RenderedClass(s)) && s.ControlPlaneTemplateNoGossip == s.SpecDNSNone
	}

	return up.gateFullUpdate(w, s, mode, rendered, up.updateAction(s)), nil
}

// restoreAll returns the rollback's update of all instance groups, which runs the kOps that created the cluster.
func (up updater) restoreAll(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	restored := func(s plan.State) bool {
		return up.env.Problem.TemplatesRestored(s, cluster.RoleNode) && up.env.Problem.TemplatesRestored(s, cluster.RoleControlPlane)
	}
	u := up.restoringUpdates(s)[0]

	return up.gateFullUpdate(w, s, "the original DNS mode", restored, reconcile.Action{
		ID: "update", What: s.Title, Timeout: step.UpdateTimeout, Commands: []string{up.env.OldKopsCommand(u.Args()).String()},
		Do: func(ctx context.Context, logf func(string)) error {
			return up.env.MarkDoneOnSuccess(s, u.Run(ctx, logf))
		},
	}), nil
}

// gateFullUpdate returns a kOps update of all instance groups with checks added, or no action if it is done. rendered
// reports whether the groups are configured for the target DNS mode, which mode names.
func (up updater) gateFullUpdate(w step.Snapshot, s plan.Planned, mode string, rendered func(plan.State) bool, update reconcile.Action) []reconcile.Action {
	if v, _ := up.env.InAllStates(w, rendered); v == journal.Pass && up.isDone(w, s) {
		return nil
	}

	runKops := update.Do
	update.Do = func(ctx context.Context, logf func(string)) error {
		if why := problem.SurplusBlocker(w.Spec, w.Cloud, up.env.Shell); why != "" {
			return errors.New(why)
		}
		return runKops(ctx, logf)
	}

	update.Gates = []reconcile.Gate{
		up.env.VerdictGate("every instance group is configured for "+mode, time.Minute,
			up.env.StateCheck(rendered, "the boot configurations match", "an instance group is configured for another DNS mode")),
		up.env.VerdictGate("the audit finds nothing that keeps a new node from joining", 5*time.Minute, func(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
			return w.CheckNoLinkBroken(ctx)
		}),
	}

	return []reconcile.Action{update}
}

func changesOfAllGroups(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return lists.Map(w.Spec.Groups, func(g cluster.Group) reconcile.Change {
		return step.NewChange(reconcile.Update, "instance group", g.Name, "boot configuration")
	}), nil
}
