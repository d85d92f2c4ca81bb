package cloud

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
)

// SignOfTerraform returns why Terraform seems to manage a cluster; empty if nothing says so. o may be nil.
func SignOfTerraform(c *cluster.Cluster, o *Observation) string {
	if c.Terraform {
		return "its spec has spec.target.terraform"
	}
	if o != nil {
		if g, ok := lists.Find(o.Groups, func(g Group) bool { return g.FixedVersion }); ok {
			return "the Auto Scaling group of " + g.Name + " names a launch template version, whereas kOps sets $Latest"
		}
	}
	return ""
}
