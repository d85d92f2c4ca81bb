package kopsexec

import (
	"context"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/webhookcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// HoldUpdatesTo sets what the operator was shown of a run that is about to begin. Call it before the run; r may be nil.
func (e *Executor) HoldUpdatesTo(r *shown.Record) { e.shown = r }

// PrepareStep implements [reconcile.StepPreparer]. Before the first step it stores what was shown. It previews the run's last update
// before a step ends the rollback, so that the operator can still roll back if that update has become unacceptable.
//
// Outside AWS, kops delete instance runs an update of its own, so that is previewed before a step replaces nodes.
func (e *Executor) PrepareStep(ctx context.Context, s plan.Planned, logf func(string)) error {
	if e.shown != nil {
		if err := kopsupdate.Remember(ctx, e.env, e.shown); err != nil {
			return err
		}
		e.shown = nil
	}

	if err := e.env.CheckKeys(ctx); err != nil {
		return err
	}
	if err := e.env.CheckEtcdKeptItsData(ctx, s); err != nil {
		return err
	}
	if err := e.backups.RequireBeforeReplacement(ctx, s, logf); err != nil {
		return err
	}
	if err := e.backups.RequireBeforeCleanup(ctx, s, logf); err != nil {
		return err
	}
	if err := webhookcheck.Require(ctx, e.env, s, logf); err != nil {
		return err
	}
	if err := loadbalancer.RememberAccess(ctx, e.env, s); err != nil {
		return err
	}

	if err := loadbalancer.PrepareMove(ctx, e.env, s, logf); err != nil {
		return err
	}

	switch {
	case e.terraform != nil, s.Reverts, e.finalKops(s) == nil:
		return nil
	case s.ID.DeletesForGood():
		return e.checkUpdate(ctx, preview.Edits{UnpinEtcd: e.endsRollbacks(s)}, logf)
	case s.ID.Replaces() != "" && !e.env.OnAWS() && e.followsAnUpdate(s):
		return e.checkUpdate(ctx, preview.Edits{}, logf)
	}

	return nil
}

// checkUpdate fails if an update by the kOps that migrates, after some edits, would be refused.
func (e *Executor) checkUpdate(ctx context.Context, edits preview.Edits, logf func(string)) error {
	if err := e.env.Etcd().CheckUpdate(ctx); err != nil {
		return err
	}

	p, err := kopsupdate.Update{Env: e.env, Kops: e.env.Kops}.Preview(ctx, edits, logf)
	if err != nil {
		return err
	}

	return p.Check(ctx, logf)
}

// awaitReplacedNodes extends each step that follows the replacement of a role's nodes, and that updates the cluster or needs those nodes
// up to date. If the operator has allowed a change of their launch template, or a run without previews has made one, the step waits until
// they are replaced again. No later step of the plan would do that.
func (e *Executor) awaitReplacedNodes(steps step.Table) {
	if !e.env.OnAWS() {
		return
	}

	for id, s := range steps {
		switch {
		case id.DeletesForGood():
			steps[id] = step.Step{Actions: e.replaceAgainActions}.Then(s)
		case e.env.Problem.Updates(id) != nil:
			steps[id] = s.Then(step.Step{Actions: e.replaceAgainActions})
		}
	}
}

func (e *Executor) replaceAgainActions(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	var replaced []cluster.Role // for the last time
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleNode} {
		replaces := func(id plan.StepID) bool { return id.ReplacesAll(role) }
		if e.env.ComesAfter(s, replaces) && !slices.ContainsFunc(e.env.Steps[s.Number:], replaces) {
			replaced = append(replaced, role)
		}
	}

	noneOutdated := func(w step.Snapshot) (bool, string) {
		var groups []string
		for _, g := range w.Cloud.Groups {
			if slices.Contains(replaced, g.Role) && !g.Karpenter && isOutdatedAgain(g) {
				groups = append(groups, g.Name)
			}
		}

		if len(groups) == 0 {
			return true, "no launch template has changed since its nodes were replaced"
		}

		command := e.env.ShellWith(e.env.Kops).Kops("rolling-update cluster").Add("--instance-group %s --yes", strings.Join(groups, ","))
		return false, "a launch template has changed since its nodes were replaced; run: " + command.String()
	}

	ok, _ := noneOutdated(w)
	isDone := ok && !w.IncludeDone
	if len(replaced) == 0 || isDone {
		return nil, nil
	}
	return []reconcile.Action{e.env.ManualAction("replace-again", "replace the nodes that are outdated again", "no node is outdated again", noneOutdated)}, nil
}

// isOutdatedAgain reports whether a group has outdated nodes, all of which were launched with the kOps that its launch template has.
func isOutdatedAgain(g cloud.Group) bool {
	if g.Template.Boot == nil {
		return false
	}

	for _, i := range g.Living() {
		hasOtherKops := i.Boot != nil && i.Boot.KopsVersion != g.Template.Boot.KopsVersion
		if step.IsOutdated(i) && hasOtherKops {
			return false
		}
	}

	return hasOutdated(g)
}
