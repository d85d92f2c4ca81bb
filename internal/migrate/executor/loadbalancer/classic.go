package loadbalancer

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

func isManagedClassic(lb cloud.LoadBalancer) bool {
	return lb.Class == "classic" && !lb.Unmanaged
}

func (b balancer) deleteClassic(_ context.Context, w step.Snapshot, s plan.Planned) (all []reconcile.Action, err error) {
	for _, lb := range w.Cloud.LoadBalancers {
		if !isManagedClassic(lb) {
			continue
		}
		if !b.env.OnAWS() {
			return nil, errors.New("only AWS has Classic Load Balancers")
		}
		all = append(all, DeleteClassicAction(b.env, lb.Name))
	}
	return all, nil
}

// DeleteClassicAction returns the action that deletes a Classic Load Balancer, also one that AWS no longer lists.
func DeleteClassicAction(env *step.Env, name string) reconcile.Action {
	return reconcile.Action{
		ID: "classic/" + name, What: "delete Classic Load Balancer " + name,
		Do: func(ctx context.Context, logf func(string)) error {
			// Only workers matter: the control plane never uses it, and in a plan to hybrid stays outdated by the new
			// load balancer's name.
			if err := env.RequireReplaced(ctx, logf, cluster.RoleNode); err != nil {
				return err
			}
			logf("deleting " + name)
			return env.Infrastructure.DeleteClassic(ctx, name)
		},
		Gates: []reconcile.Gate{env.BoolGate("Classic Load Balancer "+name+" is deleted", 2*time.Minute, func(w step.Snapshot) (bool, string) {
			if slices.ContainsFunc(w.Cloud.LoadBalancers, func(have cloud.LoadBalancer) bool { return have.Class == "classic" && have.Name == name }) {
				return false, "AWS still lists it"
			}
			return true, "AWS no longer lists it"
		})},
	}
}

func classicDeletions(_ context.Context, w step.Snapshot, _ plan.Planned) (all []reconcile.Change, _ error) {
	for _, lb := range w.Cloud.LoadBalancers {
		if isManagedClassic(lb) {
			all = append(all, step.NewChange(reconcile.Delete, "Classic Load Balancer", lb.Name, ""))
		}
	}
	return all, nil
}

// ClassicDeletedGate returns the check that the API has no Classic Load Balancer.
func ClassicDeletedGate(env *step.Env) reconcile.Gate {
	return env.BoolGate("the API has no Classic Load Balancer", 2*time.Minute, func(w step.Snapshot) (bool, string) {
		at := slices.IndexFunc(w.Cloud.LoadBalancers, isManagedClassic)
		if at >= 0 {
			return false, w.Cloud.LoadBalancers[at].Name + " still exists; if it is not in the Terraform state, delete it yourself"
		}
		return true, "AWS lists none"
	})
}
