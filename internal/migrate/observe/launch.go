package observe

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// CheckLaunch asks the cloud whether it would create a machine in place of one of a group's. It is for the clouds on which kOps deletes
// that one first.
func (c *Cluster) CheckLaunch(ctx context.Context, g cloud.Group) (cloud.LaunchCheck, error) {
	const all = "machine type, image and quota: "
	checker, canAsk := c.provider.(cloud.LaunchChecker)
	switch want, _ := lists.Find(c.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name }); {
	case !canAsk:
		return cloud.LaunchCheck{NotChecked: []string{fmt.Sprintf("%sMuster cannot ask %s for them", all, c.Spec.Cloud)}}, nil
	case want.MachineType == "" || want.Image == "":
		return cloud.LaunchCheck{NotChecked: []string{all + "the spec of " + g.Name + " leaves the first two to kOps"}}, nil
	default:
		ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
		defer cancel()
		return checker.CheckLaunch(ctx, cloud.Launch{Group: g, MachineType: want.MachineType, Image: want.Image})
	}
}

// inspectLaunches runs [Cluster.CheckLaunch] for each instance group that a migration would replace machines of.
func (c *Cluster) inspectLaunches(ctx context.Context, _ Sources) {
	if c.Cloud == nil || !kops.On(c.Spec.Cloud).UpdatesAllRoles || !c.Audit().NeedsMigration() {
		return
	}
	c.Inspection.Launches = map[string]cloud.LaunchCheck{}
	for _, g := range c.Cloud.Groups {
		if g.Role == cluster.RoleBastion || g.Desired == 0 {
			continue
		}
		check, err := c.CheckLaunch(ctx, g)
		if err != nil {
			c.AddInspectionGap(audit.GapLaunches, humanize.Line(err.Error()))
			return
		}

		c.Inspection.Launches[g.Name] = check
		for _, why := range check.Unread {
			c.Inspection.Denied = append(c.Inspection.Denied, cloud.Gap{What: audit.GapLaunches, Subject: g.Name, Why: why})
		}
	}
}
