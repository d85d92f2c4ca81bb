package loadbalancer

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// deleteClassic returns an action for each Classic Load Balancer that exists, or that the spec still names.
func (b balancer) deleteClassic(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	names := lists.Map(w.Cloud.ClassicBalancers(), func(lb cloud.LoadBalancer) string { return lb.Name })
	if len(names) > 0 && !b.env.OnAWS() {
		return nil, errors.New("only AWS has Classic Load Balancers")
	}
	left, err := pendingEdits(ctx, b.env, w, s.ID)
	if len(left) > 0 && len(names) == 0 {
		names = []string{b.env.Problem.Classic.Name}
	}
	return lists.Map(names, func(name string) reconcile.Action { return DeleteClassicAction(b.env, s, name) }), err
}

// RetireClassic detaches the Classic Load Balancer and takes it out of the spec, which has to precede its deletion: an Auto Scaling
// group with a load balancer that does not exist launches no instance.
func RetireClassic(ctx context.Context, env *step.Env, s plan.Planned, name string, logf func(string)) error {
	// Only workers matter: the control plane never uses it, and in a plan to hybrid stays outdated by the new load balancer's name.
	if err := env.RequireUnused(ctx, logf, step.OldWorkerSetup); err != nil {
		return err
	}
	if err := MoveRequests(ctx, env, s, logf); err != nil {
		return err
	}
	if err := env.Infrastructure.DetachClassic(ctx, name); err != nil {
		return err
	}
	if err := checkAPIWithout(ctx, env, cloud.LoadBalancer{ID: name, Name: name, Class: "classic"}, logf); err != nil {
		return err
	}
	return EditSpec(ctx, env, s.ID, logf)
}

// DeleteClassicAction returns the action that deletes a Classic Load Balancer, also one that AWS no longer lists.
func DeleteClassicAction(env *step.Env, s plan.Planned, name string) reconcile.Action {
	return reconcile.Action{
		ID: "classic/" + name, What: "delete Classic Load Balancer " + name,
		Do: func(ctx context.Context, logf func(string)) error {
			if err := RetireClassic(ctx, env, s, name, logf); err != nil {
				return err
			}
			logf("deleting " + name)
			return env.Infrastructure.DeleteClassic(ctx, name)
		},
		Gates: []reconcile.Gate{env.BoolGate("Classic Load Balancer "+name+" is deleted", 2*time.Minute, func(w step.Snapshot) (bool, string) {
			if slices.ContainsFunc(w.Cloud.ClassicBalancers(), func(have cloud.LoadBalancer) bool { return have.Name == name }) {
				return false, "AWS still lists it"
			}
			return true, "AWS no longer lists it"
		})},
	}
}

func classicDeletions(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return lists.Map(w.Cloud.ClassicBalancers(), func(lb cloud.LoadBalancer) reconcile.Change {
		return step.NewChange(reconcile.Delete, "Classic Load Balancer", lb.Name, "")
	}), nil
}

// ClassicDeletedGate returns the check that the API has no Classic Load Balancer.
func ClassicDeletedGate(env *step.Env) reconcile.Gate {
	return env.BoolGate("the API has no Classic Load Balancer", 2*time.Minute, func(w step.Snapshot) (bool, string) {
		if left := w.Cloud.ClassicBalancers(); len(left) > 0 {
			return false, left[0].Name + " still exists; if it is not in the Terraform state, delete it yourself"
		}
		return true, "AWS lists none"
	})
}
