package observe

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// inspectSubnets reads the free addresses on AWS, the only cloud on which a replacement surges.
func (c *Cluster) inspectSubnets(ctx context.Context, from Sources) {
	if c.Spec.Cloud != cluster.AWS || !c.Audit().NeedsMigration() {
		return
	}
	const what = "free IP addresses"
	lister, ok := from.Provider.(cloud.SubnetLister)
	if !ok || c.Cloud == nil {
		c.AddInspectionGap(what, "the cloud was not read")
		return
	}
	at := slices.IndexFunc(c.Cloud.Groups, func(g cloud.Group) bool { return len(g.Subnets) > 0 })
	if at < 0 {
		c.AddInspectionGap(what, "no Auto Scaling group names a subnet")
		return
	}
	subnets, err := lister.Subnets(ctx, c.Cloud.Groups[at].Subnets[0])
	if err != nil {
		c.AddInspectionGap(what, c.describeCloudError(err))
		return
	}
	c.Inspection.Run.Capacity = &audit.Capacity{Subnets: subnets, Surge: c.maxSurgeByGroup()}
}

// maxSurgeByGroup returns the maxSurge of the worker groups that a run replaces.
func (c *Cluster) maxSurgeByGroup() map[string]int {
	policies, _ := limit.Policies(c.Spec) // the plan refuses a value that cannot be parsed
	surges := map[string]int{}
	for _, g := range c.Cloud.Groups {
		if p := policies[g.Name]; g.Role == cluster.RoleNode && !p.Manual {
			surges[g.Name] = p.Budget(g.Desired, true).Surge
		}
	}
	return surges
}
