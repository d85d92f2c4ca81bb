package kopsexec

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// updateChanges returns the changes of a step that updates or restores launch templates on AWS.
func (up updater) updateChanges(_ context.Context, w step.Snapshot, s plan.Planned) (all []reconcile.Change, _ error) {
	revertsWithKops := s.Reverts && !up.env.ViaTerraform()
	alsoRestoresControlPlane := revertsWithKops && !up.replacer.AreRestored(w, cluster.RoleControlPlane)

	var roles []cluster.Role
	if s.ID.ChangesTemplates() == cluster.RoleControlPlane || alsoRestoresControlPlane {
		roles = []cluster.Role{cluster.RoleControlPlane, cluster.RoleAPIServer}
	}
	if up.env.UpdatesWorkers(s) {
		roles = append(roles, cluster.RoleNode)
	}

	for _, role := range roles {
		for _, g := range w.GroupsOf(role) {
			if !g.Karpenter {
				all = append(all, step.NewChange(reconcile.Update, "launch template", g.ID, ""))
			}
		}
	}

	return append(all, up.rewrittenRoles(w, s, roles)...), nil
}

// rewrittenRoles returns the IAM roles whose policy changes with an update. kOps rewrites all of them, whichever instance groups an
// update is limited to. Terraform changes the workers' role in a step of its own.
func (up updater) rewrittenRoles(w step.Snapshot, s plan.Planned, updated []cluster.Role) []reconcile.Change {
	every := []cluster.Role{cluster.RoleControlPlane, cluster.RoleAPIServer, cluster.RoleNode}
	if s.Reverts {
		return roleChanges(w, "restore its policy, if that differs", every...)
	}
	detail := "policy of kOps " + up.env.Problem.Release().String()
	hasOldPolicy := func(s plan.Start) bool { return s.State.ControlPlaneOldNodeup || s.State.WorkersCanListInstances }
	hasNewPolicies := !slices.ContainsFunc(up.env.Problem.Starts, hasOldPolicy) && !up.env.Problem.IsDirect()
	writesPolicies := func(id plan.StepID) bool { return id.Updates() != "" && !id.SkipsIAM() }

	switch {
	case hasNewPolicies, s.ID.SkipsIAM():
		return nil
	case up.env.ViaTerraform() && s.ID.Updates() == cluster.RoleControlPlane && up.env.Problem.Upgrade:
		return roleChanges(w, detail, every...)
	case up.env.ViaTerraform() && s.ID.Updates() == cluster.RoleControlPlane:
		return roleChanges(w, detail, updated...)
	case !up.env.ViaTerraform() && !up.env.ComesAfter(s, writesPolicies):
		return roleChanges(w, detail, every...)
	}
	return nil
}

// roleChanges returns updates of the kOps-managed IAM roles of the instance groups with the given roles.
func roleChanges(w step.Snapshot, detail string, roles ...cluster.Role) (all []reconcile.Change) {
	for _, role := range roles {
		for _, g := range w.GroupsOf(role) {
			ownProfile := slices.ContainsFunc(w.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name && s.Profile != "" })
			r, observed := w.Cloud.RoleOf(g)
			if observed && !ownProfile {
				all = lists.Union(all, []reconcile.Change{step.NewChange(reconcile.Update, "IAM role", r.Name, detail)})
			}
		}
	}

	return all
}

func narrowChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return roleChanges(w, "remove the permissions that only gossip needs", cluster.RoleNode), nil
}
