package kopsexec

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/check/webhookcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// AdviseApproval implements [reconcile.ApprovalAdviser]. Before the control plane is replaced it reports the etcd backups, what
// is known about the successors, webhooks, and an address of the API that outlasts the nodes. Before a Classic Load Balancer is replaced,
// and before it is deleted, it reports what uses that.
func (e *Executor) AdviseApproval(ctx context.Context, s plan.Planned) (lines []string) {
	if s.ID.DeletesLoadBalancer() {
		return loadbalancer.DescribeClassicClients(ctx, e.env, s)
	}
	if s.ID.CreatesLoadBalancer() && e.env.Problem.ReplacesClassic() {
		return loadbalancer.DescribeNamesToMove(ctx, e.env)
	}
	if s.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}

	seen, err := e.env.Observe(ctx)
	if err != nil {
		return []string{"not checked: etcd backups: " + err.Error()}
	}

	mayNeedRollback := !s.Reverts && e.env.Problem.LaunchesSuccessorFirst()
	if mayNeedRollback && e.env.OldKops == nil {
		lines = append(lines, "have your previous kOps at hand: if the API does not come back, a rollback needs it (--kops-before)")
	}

	if addrs, err := floatingip.Addresses(ctx, e.env); err == nil && len(addrs) > 0 {
		lines = append(lines, fmt.Sprintf("if your kubeconfig names a node, set its server to https://%s and its tls-server-name to %s, and restart Muster",
			addrs[0], kops.APIInternalPrefix+e.env.Problem.Cluster))
	}

	lines = append(lines, e.describeBackups(ctx, seen, s)...)
	if !e.env.OnAWS() {
		lines = append(lines, describeSuccessors(ctx, seen)...)
	}

	return append(lines, webhookcheck.Advise(ctx, e.env, s)...)
}

func (e *Executor) describeBackups(ctx context.Context, seen step.Snapshot, s plan.Planned) []string {
	var laterKops []string
	if s.Reverts && e.env.OldKops != nil {
		laterKops = append(laterKops, e.env.OldKops.Version)
	}
	return e.env.Etcd().DescribeBackups(ctx, seen.Cluster, laterKops...)
}

// describeSuccessors says what would keep the cloud from creating new control-plane nodes, and what it could not be asked.
func describeSuccessors(ctx context.Context, seen step.Snapshot) (lines []string) {
	for _, g := range seen.GroupsOf(cluster.RoleControlPlane) {
		check, err := seen.CheckLaunch(ctx, g)
		if err != nil {
			return append(lines, fmt.Sprintf("not checked: %s: %v", audit.GapLaunches, err))
		}
		lines = lists.Union(lines, lists.Map(check.Problems, func(problem string) string { return "warning: the step will stop, because the " + problem }))
		lines = lists.Union(lines, lists.Map(slices.Concat(check.Unread, check.NotChecked), func(what string) string { return "not checked for new machines: " + what }))
	}

	return lines
}
