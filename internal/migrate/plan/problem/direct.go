package problem

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

const takeTheUsualWay = "; leave out --to-kops, and upgrade kOps after the migration"

// directBlockers returns why a cluster cannot go the direct way, if the problem asks for that.
func (p builder) directBlockers(c *cluster.Cluster) (all []string) {
	r, instead := p.Release(), takeTheUsualWay
	if p.Upgrade {
		instead = "; leave out --to-kops to see how to upgrade the cluster with kOps itself"
	}

	block := func(applies bool, format string, args ...any) {
		if applies && p.IsDirect() {
			all = append(all, fmt.Sprintf(format, args...)+instead)
			p.KopsInstead = kops.MigrationRelease
		}
	}
	block(c.Cloud != cluster.AWS, "Muster migrates with kOps %s only on AWS", r)
	block(p.Endpoints == plan.Addresses, "Muster migrates with kOps %s only to a load balancer, not to floating IPs", r)
	block(slices.ContainsFunc(c.Groups, func(g cluster.Group) bool { return g.Karpenter }), "Muster does not migrate Karpenter's nodes with kOps %s", r)
	minor, known := c.KubernetesMinor()
	block(known && minor < kops.OldestKubernetes(r), "kOps %s needs at least Kubernetes 1.%d", r, kops.OldestKubernetes(r))
	for _, f := range c.Refusals(cluster.None, r) {
		block(f.Code == cluster.CodeGossipFields && !p.Upgrade, "kOps %s refuses %s, which nodes need in order to gossip after a rollback", r, f.Path)
	}
	return all
}

// blockChangeOfRelease blocks a plan with another release than the one that has begun to apply None, as in an aborted run. last is
// the release that last updated the cluster.
func (p builder) blockChangeOfRelease(last kops.Release) {
	may := func(holds func(plan.State) bool) bool {
		return slices.ContainsFunc(p.Starts, func(s plan.Start) bool { return holds(s.State) })
	}
	controlPlaneUpdated := may(func(s plan.State) bool { return s.ControlPlaneTemplateNoGossip })
	workersUpdated := may(func(s plan.State) bool { return s.WorkerTemplates.Has(plan.None) })
	switch {
	case p.From != cluster.None:
	case last > p.Release() && !controlPlaneUpdated:
		p.Blocked = append(p.Blocked, fmt.Sprintf("kOps %s has updated the cluster, so kOps %s refuses it; run: %s",
			last, p.Release(), p.shell.Muster("migrate").Add("--to-kops %s", last)))
		p.KopsInstead = last
	case last < p.Release() && p.IsDirect() && (controlPlaneUpdated || workersUpdated): // the model would take those nodes for done
		p.Blocked = append(p.Blocked, fmt.Sprintf("kOps %s has already applied DNS mode None%s", last, takeTheUsualWay))
		p.KopsInstead = kops.MigrationRelease
	}
}
