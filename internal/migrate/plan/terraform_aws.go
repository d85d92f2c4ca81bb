package plan

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// What a plan via Terraform changes with the AWS CLI, because Terraform cannot.

// awsName returns kOps's name for a group's Auto Scaling group and launch template.
func (p *Problem) awsName(g Group) string {
	if g.Role == cluster.RoleControlPlane {
		return g.Name + ".masters." + p.Cluster
	}
	return g.Name + "." + p.Cluster
}

// attachCommands attach the load balancer's target groups to the control plane. kOps makes them an argument of the Auto Scaling
// groups, which Terraform cannot apply without their launch templates.
func (p *Problem) attachCommands(w Workspace) []string {
	if p.Cloud != cluster.AWS || p.Endpoints == Addresses && !p.hasClassic() {
		return nil
	}
	lines := []string{
		"# Attach the target groups here: Terraform would apply the launch templates of the control plane with them.",
		fmt.Sprintf("NLB=$(%s elbv2 describe-load-balancers --names %s --query 'LoadBalancers[0].LoadBalancerArn' --output text)", w.awsCommand(), kops.AWSName("api", p.Cluster)),
	}
	for _, g := range p.GroupsWithRole(cluster.RoleControlPlane) {
		lines = append(lines, fmt.Sprintf("%[1]s autoscaling attach-load-balancer-target-groups --auto-scaling-group-name %[2]s --target-group-arns "+
			"$(%[1]s elbv2 describe-target-groups --load-balancer-arn $NLB --query 'TargetGroups[].TargetGroupArn' --output text)", w.awsCommand(), p.awsName(g)))
	}
	return lines
}

// scrubCommands delete all launch template versions but the newest, which has to be made the default first.
func (p *Problem) scrubCommands(w Workspace) (lines []string) {
	for _, g := range p.Groups {
		ec2, name := w.awsCommand()+" ec2", p.awsName(g)
		lines = append(lines,
			fmt.Sprintf("%[1]s modify-launch-template --launch-template-name %[2]s --default-version "+
				"$(%[1]s describe-launch-templates --launch-template-names %[2]s --query 'LaunchTemplates[0].LatestVersionNumber' --output text)", ec2, name),
			fmt.Sprintf("%[1]s describe-launch-template-versions --launch-template-name %[2]s --query 'LaunchTemplateVersions[?!DefaultVersion].VersionNumber' --output text | "+
				"xargs -r -n 200 %[1]s delete-launch-template-versions --launch-template-name %[2]s --versions", ec2, name))
	}
	return append(lines, "# Rotate any credentials that were in the user data of the deleted versions. muster audit cluster lists them.")
}
