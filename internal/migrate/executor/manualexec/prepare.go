package manualexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/rollout"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// prepare does what Muster does itself in a run whose commands the operator types: it guards the version of etcd, and waits for the
// add-ons before nodes are replaced.
func (c Cluster) prepare(ctx context.Context, s plan.Planned, logf func(string)) error {
	if err := c.guardEtcd(ctx, s, logf); err != nil {
		return err
	}
	if c.Kube == nil || s.ID.Replaces() == "" {
		return nil
	}
	addons := rollout.Addons{Store: c.Store, Cluster: c.Spec.Name, Kube: c.Kube, Poll: cmp.Or(c.Every, 5*time.Second), Optional: s.Reverts}
	return addons.Await(ctx, logf)
}

func (c Cluster) etcd() etcdguard.Guard {
	return etcdguard.Guard{Store: c.Store, Cluster: c.Spec.Name, Kube: c.Kube}
}

// guardEtcd pins the version of etcd before an update, and returns an error if a step would lose etcd's data, or lead to nodes that
// cannot start etcd.
func (c Cluster) guardEtcd(ctx context.Context, s plan.Planned, logf func(string)) (err error) {
	etcd, replaces, problem := c.etcd(), s.ID.Replaces() == cluster.RoleControlPlane, ""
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
		problem, err = etcd.SuccessorProblem(ctx, lists.Map(c.Spec.GroupsOf(cluster.RoleControlPlane), func(g cluster.Group) string { return g.Name }))
		if problem == "" && err == nil {
			problem, err = c.etcdDataProblem(ctx)
		}
	case s.ID.Restores() != "":
		problem, err = etcd.RestoreProblem(ctx, c.OldKopsVersion(ctx))
	}
	if problem != "" {
		return errors.New(problem)
	}
	return err
}

// etcdDataProblem says why a new control-plane node could get other data for etcd. The operator may be replacing one already.
func (c Cluster) etcdDataProblem(ctx context.Context) (string, error) {
	seen, err := c.read(ctx)
	if err != nil {
		return "", err
	}
	return etcdguard.DataProblem(ctx, seen, false)
}

// describeBackups reports the backups of etcd before a step that replaces the control plane.
func (c Cluster) describeBackups(ctx context.Context, s plan.Planned) []string {
	if s.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}
	seen, err := c.read(ctx)
	if err != nil {
		return []string{"not checked: etcd backups: " + err.Error()}
	}
	var laterKops []string
	if s.Reverts {
		laterKops = append(laterKops, c.OldKopsVersion(ctx))
	}
	return c.etcd().DescribeBackups(ctx, seen, laterKops...)
}

func (c Cluster) checkRollback(ctx context.Context) error {
	return c.etcd().CheckRollback(ctx, c.OldKopsVersion(ctx))
}
