package kopsexec

import (
	"context"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
)

// pinEtcd makes each step that updates launch templates pin the version of etcd first, since kops replace may have removed the pin. It
// also makes sure that the pin is applied before the control plane is replaced.
func (e *Executor) pinEtcd(steps step.Table) {
	for id, s := range steps {
		if id.Updates() != "" {
			steps[id] = s.Amend(e.pinFirst, e.etcdPinChanges)
		}
	}
	e.replacer.Extend(replace.Extension{Prepare: e.applyEtcdPin})
}

func (e *Executor) pinFirst(_ context.Context, _ step.Snapshot, _ plan.Planned, actions []reconcile.Action) ([]reconcile.Action, error) {
	if len(actions) == 0 || actions[0].Do == nil {
		return actions, nil
	}

	update := actions[0].Do
	actions[0].Do = func(ctx context.Context, logf func(string)) error {
		if _, err := e.env.Etcd().Pin(ctx, logf); err != nil {
			return err
		}
		return update(ctx, logf)
	}

	return actions, nil
}

// etcdPinChanges lists, for a dry run, the versions that the plan's first update pins.
func (e *Executor) etcdPinChanges(ctx context.Context, _ step.Snapshot, s plan.Planned) (all []reconcile.Change, _ error) {
	if e.followsAnUpdate(s) {
		return nil, nil
	}

	clusters, err := e.env.Etcd().Read(ctx)
	for _, c := range clusters {
		if c.InSpec == "" {
			all = append(all, step.NewChange(reconcile.Update, "etcd cluster", c.Name, "pin version "+c.OnVolumes+" in the spec, for a rollback"))
		}
	}

	return all, err
}

// applyEtcdPin makes sure that kOps has applied the pin before a migration replaces the control plane. It has not in a run that
// began without a pin, or if a pipeline has replaced the spec and updated the cluster.
func (e *Executor) applyEtcdPin(ctx context.Context, r replace.Run) error {
	if r.Step.Reverts || r.Step.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}
	if applied, err := e.env.Etcd().Pin(ctx, r.Log); applied || err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, terraformexec.Timeout)
	defer cancel()

	if e.env.ViaTerraform() {
		return e.terraform.Apply(ctx, plan.Planned{ID: terraform.ControlPlaneStep(false)}, r.Log)
	}

	return kopsupdate.Update{Env: e.env, Kops: e.env.Kops}.Run(ctx, r.Log)
}
