package plan

import "github.com/muster-dev/muster/internal/cluster"

// dnsControllerObjects names the objects of kOps's dns-controller add-on.
const dnsControllerObjects = "dns-controller's Deployment, ServiceAccount, ClusterRole and ClusterRoleBinding"

// ownWork returns what muster reconcile does by itself in a step that has no command to type.
func (p *Problem) ownWork(id string) []string {
	lines := map[string][]string{
		StepProve:    {"a pod in kube-system has a worker's kubelet call each address and port, and is deleted again"},
		StepPublish:  {"only earlier releases of muster carry this step out"},
		StepWithdraw: {"dns-controller, if it is still there, is restarted and writes its own records"},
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
		return []string{"muster reconcile cluster, which without --yes lists each action"}
	}
	return lines
}

// changesOnAWS returns the calls that change something, by step.
func (p *Problem) changesOnAWS() map[string][]string {
	policy := "muster-bridge." + p.Cluster + " in each role that needs it (workers, control plane, API servers)"
	replace := []string{
		"autoscaling:DetachInstances: an old worker leaves its group, which starts a new one beside it",
		"once that one is ready: the old node is drained, and its instance terminated",
	}
	return map[string][]string{
		StepExpose: {
			"ec2:AuthorizeSecurityGroupIngress: TCP 3988 from workers to the load balancer, and from there to the control plane",
			"elasticloadbalancing:CreateTargetGroup: port 3988, checked by HTTPS /healthz, under kOps's name and tags",
			"autoscaling:AttachLoadBalancerTargetGroups: to each group of the control plane",
			"elasticloadbalancing:CreateListener: TCP 3988; all this for port 4003, too, where Cilium has its etcd",
			"elasticloadbalancing:ModifyLoadBalancerAttributes: it sends across zones",
		},
		StepAddPolicy:    {"iam:PutRolePolicy: " + policy + "; muster reconcile cluster without --yes prints the document"},
		StepRemovePolicy: {"iam:DeleteRolePolicy: " + policy},
		StepCanary:       replace,
		StepRollWorkers:  replace,
		StepRollControlPlane: {
			"while all others work: a node is taken out of the load balancer, drained, and its instance terminated; its group starts another",
		},
		StepClosePorts: {
			"ec2:AuthorizeSecurityGroupIngress: what a rule between nodes opens besides these ports",
			"ec2:RevokeSecurityGroupIngress: that rule",
		},
		StepDropClassic: {"elasticloadbalancing:DeleteLoadBalancer: the classic one"},
		StepScrub:       {"ec2:DeleteLaunchTemplateVersions: of each group, those before the one in use"},
	}
}
