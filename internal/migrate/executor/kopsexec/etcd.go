package kopsexec

import (
	"context"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

var _ reconcile.RollbackChecker = (*Executor)(nil)

func (e *Executor) etcd() etcdguard.Guard {
	return etcdguard.Guard{Store: e.Store, Cluster: e.Problem.Cluster, Kube: e.Kube}
}

// withEtcdPinned makes a step that updates launch templates pin the version of etcd first. Each such step does, since kops replace
// may have removed the pin.
func (e *Executor) withEtcdPinned(step actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := step(ctx, w, s)
		if s.ID.Updates() == "" || len(actions) == 0 || actions[0].Do == nil {
			return actions, err
		}
		update := actions[0].Do
		actions[0].Do = func(ctx context.Context, logf func(string)) error {
			if _, err := e.etcd().Pin(ctx, logf); err != nil {
				return err
			}
			return update(ctx, logf)
		}
		return actions, err
	}
}

// applyEtcdPin makes sure that kOps has applied the pin before a migration replaces the control plane. It has not in a run that an
// earlier release of Muster began, or if a pipeline has replaced the spec and updated the cluster.
func (e *Executor) applyEtcdPin(ctx context.Context, s plan.Planned, logf func(string)) error {
	if s.Reverts || s.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}
	if applied, err := e.etcd().Pin(ctx, logf); applied || err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	if e.Terraform != nil {
		update, _ := lists.Find(e.Steps, func(id plan.StepID) bool { return id.Updates() == cluster.RoleControlPlane })
		return e.applyTerraform(ctx, plan.Planned{ID: update}, logf)
	}
	return e.runKops(ctx, plan.Update{}.Args(e.Problem.Cluster), logf)
}

// CheckRollback returns an error if the nodes of the previous kOps could not start etcd.
func (e *Executor) CheckRollback(ctx context.Context) error {
	if e.OldKops == nil {
		return nil // a rollback that needs it does not start
	}
	problem, err := e.etcd().RestoreProblem(ctx, e.OldKops.Version)
	if problem != "" {
		return &reconcile.RefusedError{Why: "cannot roll back, and nothing was changed: " + problem}
	}
	return err
}

// etcdPinChanges lists, for a dry run, the versions that the plan's first update pins.
func (e *Executor) etcdPinChanges(ctx context.Context, s plan.Planned) (all []reconcile.Change, _ error) {
	if s.ID.Updates() == "" || e.comesAfter(s, func(id plan.StepID) bool { return id.Updates() != "" }) {
		return nil, nil
	}
	clusters, err := e.etcd().Read(ctx)
	for _, c := range clusters {
		if c.InSpec == "" {
			all = append(all, newChange(reconcile.Update, "etcd cluster", c.Name, "pin version "+c.OnVolumes+" in the spec, for a rollback"))
		}
	}
	return all, err
}
