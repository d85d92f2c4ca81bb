package observe

import (
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// SignOfTerraform returns why Terraform seems to manage the cluster; empty if nothing says so.
func (c *Cluster) SignOfTerraform() string {
	if c.Features.Terraform {
		return "its spec has spec.target.terraform"
	}
	if c.Cloud != nil {
		if g, ok := lists.Find(c.Cloud.Groups, func(g cloud.Group) bool { return g.FixedVersion }); ok {
			return "the Auto Scaling group of " + g.Name + " names a launch template version, whereas kOps sets $Latest"
		}
	}
	return ""
}
