package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/rollout"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// prepareManualStep returns what Muster does itself in a run whose commands the operator types: it guards the version of etcd, and
// waits for the add-ons before nodes are replaced.
func (r liveCluster) prepareManualStep(hasAPI bool) func(context.Context, plan.Planned, func(string)) error {
	return func(ctx context.Context, s plan.Planned, logf func(string)) (err error) {
		var client typed.Client
		if hasAPI {
			if client, err = r.kubeClient(); err != nil {
				return err
			}
		}
		if err := r.guardEtcd(ctx, etcdguard.Guard{Store: r.store, Cluster: r.spec.Name, Kube: client}, s, logf); err != nil {
			return err
		}
		if !hasAPI || s.ID.Replaces() == "" {
			return nil
		}
		addons := rollout.Addons{Store: r.store, Cluster: r.spec.Name, Kube: client, Poll: cmp.Or(r.flags.interval, 5*time.Second), Optional: s.Reverts}
		return addons.Await(ctx, logf)
	}
}

// guardEtcd pins the version of etcd before an update, and returns an error if a step would lose etcd's data, or lead to nodes that
// cannot start etcd.
func (r liveCluster) guardEtcd(ctx context.Context, etcd etcdguard.Guard, s plan.Planned, logf func(string)) (err error) {
	replaces, problem := s.ID.Replaces() == cluster.RoleControlPlane, ""
	if s.ID.Updates() != "" || replaces && !s.Reverts {
		switch applied, err := etcd.Pin(ctx, logf); {
		case err != nil:
			return err
		case replaces && !applied:
			return fmt.Errorf("the pinned version of etcd is not applied, so a rollback could not start etcd; repeat the update of the control plane's launch templates, "+
				"with spec.etcdClusters[].version and the annotation %s as they are in the state store", etcdpin.Annotation)
		}
	}
	switch {
	case replaces:
		problem, err = etcd.SuccessorProblem(ctx, lists.Map(r.spec.GroupsOf(cluster.RoleControlPlane), func(g cluster.Group) string { return g.Name }))
		if problem == "" && err == nil {
			problem, err = r.etcdDataProblem(ctx)
		}
	case s.ID.Restores() != "":
		version := r.previousKopsVersion
		if k, err := kopsbin.FindForRollback(ctx, r.flags.kopsBefore, r.state, r.problem, r.spec, version); err == nil { // the flag is optional here
			version = k.Version
		}
		problem, err = etcd.RestoreProblem(ctx, version)
	}
	if problem != "" {
		return errors.New(problem)
	}
	return err
}

// etcdDataProblem says why a new control-plane node could get other data for etcd. The operator may be replacing one already.
func (r liveCluster) etcdDataProblem(ctx context.Context) (string, error) {
	seen, err := observe.ReadStore(ctx, r.store, r.spec.Name)
	if err == nil {
		err = seen.Observe(ctx, r.provider)
	}
	if err != nil {
		return "", err
	}
	return etcdguard.DataProblem(ctx, seen, false)
}
