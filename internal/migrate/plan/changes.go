package plan

import "github.com/muster-dev/muster/internal/cluster"

// dnsControllerObjects names the objects of kOps's dns-controller add-on.
const dnsControllerObjects = "dns-controller's Deployment, ServiceAccount, ClusterRole and ClusterRoleBinding"

// ownWork returns what muster reconcile does by itself in a step that has no command to type.
func (p *Problem) ownWork(id string) []string {
	lines := map[string][]string{
		StepProve:    {"temporary pods in kube-system connect to each address and port, from one worker of each instance group"},
		StepPublish:  {"only earlier releases of Muster run this step"},
		StepWithdraw: {"dns-controller, if it is still deployed, is restarted and publishes its own records"},
		StepKeepDNSController: {
			"the label app.kubernetes.io/managed-by is removed from " + dnsControllerObjects + "; its pod is not restarted",
		},
		StepReleaseDNSController: {"the label app.kubernetes.io/managed-by=kops is put back on " + dnsControllerObjects},
		StepRemoveDNSController:  {dnsControllerObjects + " are deleted, unless kOps has pruned them"},
	}[id]
	if lines == nil && p.Cloud == cluster.AWS {
		lines = p.changesOnAWS()[id]
	}
	if lines == nil {
		return []string{"no command to type: muster reconcile cluster runs this step"}
	}
	return lines
}

// changesOnAWS returns the calls that change something, by step.
func (p *Problem) changesOnAWS() map[string][]string {
	policy := "muster-bridge." + p.Cluster + " in each role that needs it (workers, control plane, API servers)"
	replace := []string{
		"autoscaling:DetachInstances: detaches an old worker from its Auto Scaling group, which launches a new one",
		"once the new worker is Ready, the old node is drained and its instance terminated",
	}
	return map[string][]string{
		StepExpose: {
			"ec2:AuthorizeSecurityGroupIngress: TCP 3988 from workers to the NLB, and from the NLB to the control plane",
			"elasticloadbalancing:CreateTargetGroup: port 3988, with the health check HTTPS /healthz, and kOps's name and tags",
			"autoscaling:AttachLoadBalancerTargetGroups: to each Auto Scaling group of the control plane",
			"elasticloadbalancing:CreateListener: TCP 3988; the same calls for port 4003 if Cilium uses etcd",
			"elasticloadbalancing:ModifyLoadBalancerAttributes: enables cross-zone load balancing",
		},
		StepAddPolicy:    {"iam:PutRolePolicy: " + policy},
		StepRemovePolicy: {"iam:DeleteRolePolicy: " + policy},
		StepCanary:       replace,
		StepRollWorkers:  replace,
		StepRollControlPlane: {
			"each node in turn is deregistered from the load balancer, drained and terminated; its Auto Scaling group launches the replacement",
		},
		StepClosePorts: {
			"ec2:AuthorizeSecurityGroupIngress: new rules between nodes, for the same port ranges without the gossip ports",
			"ec2:RevokeSecurityGroupIngress: the old rules",
		},
		StepDropClassic: {"elasticloadbalancing:DeleteLoadBalancer: the Classic Load Balancer"},
		StepScrub: {
			"ec2:ModifyLaunchTemplate: makes the current version of each launch template the default",
			"ec2:DeleteLaunchTemplateVersions: all older versions",
		},
	}
}
