package problem

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// SignOfTerraform returns why Terraform seems to manage a cluster; empty if nothing says so. o may be nil.
func SignOfTerraform(c *cluster.Cluster, o *cloud.Observation) string {
	if c.Terraform {
		return "its spec has spec.target.terraform"
	}
	if o != nil {
		if g, ok := lists.Find(o.Groups, func(g cloud.Group) bool { return g.FixedVersion }); ok {
			return "the Auto Scaling group of " + g.Name + " names a launch template version, whereas kOps sets $Latest"
		}
	}
	return ""
}

// chooseTool sets the tool that applies the plan. kops update cluster would change resources behind Terraform's back, so only the
// operator can choose it for a cluster with a sign of Terraform.
func (p builder) chooseTool(asked plan.Executor, sign string) {
	switch p.Via = asked; {
	case asked == "" && sign == "":
		p.Via = plan.Kops
	case asked == "":
		p.Via = plan.Terraform
	case asked == plan.Kops && sign != "":
		p.DespiteTerraform = sign
	}
}
