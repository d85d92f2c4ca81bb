package plan

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// What a plan via Terraform changes with the AWS CLI, because Terraform cannot.

// awsName returns kOps's name for a group's Auto Scaling group and launch template.
func (p *Problem) awsName(g Group) string {
	if g.Role == cluster.RoleControlPlane {
		return g.Name + ".masters." + p.Cluster
	}
	return g.Name + "." + p.Cluster
}

// attachScript attaches the load balancer's target groups to the control plane. kOps makes them an argument of the Auto Scaling
// groups, which Terraform cannot apply without their launch templates.
func (p *Problem) attachScript(w Workspace) shell.Script {
	if p.Cloud != cluster.AWS || p.Endpoints == Addresses && !p.hasClassic() {
		return shell.Script{}
	}
	why := shell.Script{Notes: []string{"The AWS CLI attaches the target groups: Terraform would apply the launch templates of the control plane with them."}}
	return why.Then(p.targetGroupScript(w, "attach"))
}

// targetGroupScript attaches or detaches, as verb says, all of the NLB's target groups.
func (p *Problem) targetGroupScript(w Workspace, verb string) shell.Script {
	s := shell.Script{Commands: []shell.Line{
		shell.Capture("nlb", w.AWS("elbv2 describe-load-balancers --names %s --query %s --output text", kops.AWSName("api", p.Cluster), "LoadBalancers[0].LoadBalancerArn")),
		shell.Capture("arns", w.AWS(`elbv2 describe-target-groups --load-balancer-arn "$nlb" --query %s --output text`, "TargetGroups[].TargetGroupArn")),
	}}
	for _, g := range p.GroupsWithRole(cluster.RoleControlPlane) {
		s.Commands = append(s.Commands, w.AWS("autoscaling %s --auto-scaling-group-name %s --target-group-arns %s", verb+"-load-balancer-target-groups", p.awsName(g), shell.Fields("arns")))
	}
	return s
}

// detachClassicScript precedes the deletion of the Classic Load Balancer. An Auto Scaling group that names a deleted one launches no
// instance, and Terraform does not detach it when the argument load_balancers is left out.
func (p *Problem) detachClassicScript(w Workspace) shell.Script {
	s := editByHand("Remove " + p.describeAttachment() + ".")
	s.Notes = append([]string{"First give every client the NLB's address, which this writes to your kubeconfig: " + w.ExportKubeconfig().String()}, s.Notes...)
	for _, g := range p.GroupsWithRole(cluster.RoleControlPlane) {
		s.Commands = append(s.Commands, w.AWS("autoscaling detach-load-balancers --auto-scaling-group-name %s --load-balancer-names %s", p.awsName(g), p.classic().Name))
	}
	return s
}

// scrubScript deletes all launch template versions but the newest, which has to be made the default first.
func (p *Problem) scrubScript(w Workspace) shell.Script {
	s := shell.Script{Notes: []string{"Afterwards, rotate any credentials that were in the user data of the deleted versions. muster audit cluster lists them."}}
	for _, g := range p.Groups {
		name := p.awsName(g)
		s.Commands = append(s.Commands,
			shell.Capture("latest", w.AWS("ec2 describe-launch-templates --launch-template-names %s --query %s --output text", name, "LaunchTemplates[0].LatestVersionNumber")),
			w.AWS(`ec2 modify-launch-template --launch-template-name %s --default-version "$latest"`, name),
			shell.Capture("old", w.AWS("ec2 describe-launch-template-versions --launch-template-name %s --query %s --output text", name, "LaunchTemplateVersions[?!DefaultVersion].VersionNumber")),
			shell.Pipe("old", shell.Command("xargs -r -n 200 %s", w.AWS("ec2 delete-launch-template-versions --launch-template-name %s --versions", name))))
	}
	return s
}
