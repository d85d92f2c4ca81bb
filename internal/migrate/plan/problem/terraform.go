package problem

import "github.com/muster-dev/muster/internal/migrate/plan"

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
