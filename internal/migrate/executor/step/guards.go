package step

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Etcd returns the guard of the cluster's etcd.
func (e *Env) Etcd() etcdguard.Guard {
	return etcdguard.Guard{Store: e.Store, Cluster: e.Problem.Cluster, Kube: e.Kube}
}

// AwaitAddons waits until the add-ons of the last update are applied and rolled out.
func (e *Env) AwaitAddons(ctx context.Context, s plan.Planned, logf func(string)) error {
	if e.Kube == nil {
		return ErrNoKube
	}
	return e.Addons(s).Await(ctx, logf)
}

// Addons returns the cluster's add-ons, for a step.
func (e *Env) Addons(s plan.Planned) rollout.Addons {
	return rollout.Addons{Store: e.Store, Cluster: e.Problem.Cluster, Kube: e.Kube, Poll: e.Poll, Optional: s.Reverts}
}
