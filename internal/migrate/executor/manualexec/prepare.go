package manualexec

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/check/webhookcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
)

// prepare does what Muster does itself in a run whose commands the operator types: it guards etcd, saves the edits of add-ons
// that the step would undo, and makes the kept ones again and waits for the add-ons before nodes are replaced.
func (c Cluster) prepare(ctx context.Context, s plan.Planned, logf func(string)) error {
	if err := c.guardEtcd(ctx, s, logf); err != nil {
		return err
	}
	if err := c.prepareAddons(ctx, s, logf); err != nil {
		return err
	}
	if s.ID.Replaces() == cluster.RoleControlPlane {
		if err := c.markEtcd(ctx, s, logf); err != nil {
			return err
		}
	}
	if s.ID.Replaces() == "" {
		return nil
	}

	if err := keptedits.MakeAgain(ctx, c.Env, s, logf); err != nil || c.Kube == nil {
		return err
	}
	return c.AwaitAddons(ctx, s, logf)
}

// prepareAddons tests the images of the add-ons that a step would apply, and saves the objects whose edits it would undo.
func (c Cluster) prepareAddons(ctx context.Context, s plan.Planned, logf func(string)) error {
	if !terraform.MayApplyAddons(c.Steps, s.ID) {
		return nil
	}

	u := kopsupdate.Update{Env: c.Env, Kops: c.Migrating, Accepts: c.Accepts}
	if s.ID.Restores() != "" {
		u.Kops, u.Rollback = c.Previous, true
	}
	return u.PrepareForTerraform(ctx, logf)
}

// markEtcd stores which data etcd has before the operator replaces the control plane, unless some is lost already. Such a run needs no
// access to the API, so without that it only warns.
func (c Cluster) markEtcd(ctx context.Context, s plan.Planned, logf func(string)) error {
	const unchecked = "not checked: whether etcd keeps its data, because "
	if c.Kube == nil || c.IsAPIDown(ctx) {
		logf(unchecked + "Muster cannot reach the API")
		return nil
	}
	if err := c.CheckEtcdKeptItsData(ctx, s); err != nil {
		return err
	}
	w, err := c.ObserveCloud(ctx)
	if err != nil {
		return err
	}
	if err = c.MarkEtcd(ctx, w); apierrors.IsForbidden(err) {
		logf(unchecked + "the kubeconfig's user may not read the namespace kube-system")
		return nil
	}
	return err
}

// guardEtcd pins the version of etcd before an update, and returns an error if a step would lose etcd's data, or lead to nodes that
// cannot start etcd.
func (c Cluster) guardEtcd(ctx context.Context, s plan.Planned, logf func(string)) (err error) {
	etcd, replaces, problem := c.Etcd(), s.ID.Replaces() == cluster.RoleControlPlane, ""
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
			problem, err = c.etcdDataProblem(ctx, s)
		}
	case s.ID.Restores() != "":
		problem, err = etcd.RestoreProblem(ctx, c.OldKopsVersion)
	}
	if problem != "" {
		return errors.New(problem)
	}
	return err
}

// etcdDataProblem says why a new control-plane node could get other data for etcd. The operator may be replacing one already.
func (c Cluster) etcdDataProblem(ctx context.Context, s plan.Planned) (string, error) {
	seen, err := c.read(ctx)
	if err != nil {
		return "", err
	}
	return etcdguard.DataProblem(ctx, seen, false, s.Reverts)
}

// advise returns what the operator should know before a step.
func (c Cluster) advise(ctx context.Context, s plan.Planned) []string {
	return append(c.describeBackups(ctx, s), webhookcheck.Advise(ctx, c.Env, s)...)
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
		laterKops = append(laterKops, c.OldKopsVersion)
	}
	return c.Etcd().DescribeBackups(ctx, seen, laterKops...)
}
