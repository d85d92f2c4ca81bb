package observe

import (
	"context"
	"errors"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/room"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

const gapQuotas = "the account's vCPU quota"

// inspectQuotas reads the vCPU quotas. The permission for that is optional.
func (c *Cluster) inspectQuotas(ctx context.Context, _ Sources) {
	c.quotas = nil
	if !c.Audit().NeedsMigration() {
		return
	}

	var err error
	if c.quotas, err = c.readQuotas(ctx); err != nil {
		c.AddSkippedCheck(gapQuotas, c.describeCloudError(err))
	}
}

func (c *Cluster) readQuotas(ctx context.Context) ([]cloud.VCPUQuota, error) {
	reader, ok := c.provider.(cloud.QuotaReader)
	if !ok {
		return nil, nil
	}
	return reader.VCPUQuotas(ctx)
}

// recordRoom adds to a problem what [Cluster.Inspect] has found of the room for extra instances.
func (c *Cluster) recordRoom(p *plan.Problem) {
	if c.Spec.Cloud != cluster.AWS {
		return
	}

	supply := room.Supply{Quotas: c.quotas}
	if capacity := c.Inspection.Run.Capacity; capacity != nil {
		supply.Subnets = capacity.Subnets
	}

	limits := c.shareRoom(supply, c.Inspection.Run.PodRanges)
	for n, g := range p.Groups {
		p.Groups[n].Room = limits[g.Name].Instances
	}
}

// ReadRoom reads how many extra instances the groups of workers may have now; see [room.Of]. podRanges has the spec.podCIDR of the Nodes.
// What cannot be read sets no limit, and has a gap.
func (c *Cluster) ReadRoom(ctx context.Context, podRanges []netip.Prefix) (limits map[string]room.Limit, gaps []cloud.Gap) {
	ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
	defer cancel()

	subnets, err := c.readSubnets(ctx)
	if err != nil && !errors.Is(err, errNoSubnet) {
		gaps = append(gaps, cloud.Gap{What: gapSubnets, Why: c.describeCloudError(err)})
	}

	quotas, err := c.readQuotas(ctx)
	if err != nil {
		gaps = append(gaps, cloud.Gap{What: gapQuotas, Why: c.describeCloudError(err)})
	}

	return c.shareRoom(room.Supply{Quotas: quotas, Subnets: subnets}, podRanges), gaps
}

func (c *Cluster) shareRoom(s room.Supply, podRanges []netip.Prefix) map[string]room.Limit {
	if len(podRanges) > 0 {
		s.PodRanges = c.Audit().CountPodRanges(podRanges)
	}
	maxSurge := c.maxSurgeByGroup()

	return room.Of(s, c.Cloud.Groups, func(group string) bool { return maxSurge[group] > 0 })
}
