package observe

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

const gapSubnets = "free IP addresses"

var errNoSubnet = errors.New("no Auto Scaling group names a subnet")

// inspectSubnets reads the free addresses on AWS, the only cloud on which a replacement surges.
func (c *Cluster) inspectSubnets(ctx context.Context, from Sources) {
	if c.Spec.Cloud != cluster.AWS || !c.Audit().NeedsMigration() {
		return
	}
	if _, ok := from.Provider.(cloud.SubnetLister); !ok || c.Cloud == nil {
		c.AddInspectionGap(gapSubnets, "the cloud was not read")
		return
	}

	subnets, err := c.readSubnets(ctx)
	if err != nil {
		c.AddInspectionGap(gapSubnets, c.describeCloudError(err))
		return
	}
	c.Inspection.Run.Capacity = &audit.Capacity{Subnets: subnets, Surge: c.maxSurgeByGroup()}
}

// readSubnets returns the subnets of the cluster's VPC.
func (c *Cluster) readSubnets(ctx context.Context) ([]cloud.Subnet, error) {
	lister, ok := c.provider.(cloud.SubnetLister)
	at := slices.IndexFunc(c.Cloud.Groups, func(g cloud.Group) bool { return len(g.Subnets) > 0 })
	if !ok || at < 0 {
		return nil, errNoSubnet
	}

	return lister.Subnets(ctx, c.Cloud.Groups[at].Subnets[0])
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
