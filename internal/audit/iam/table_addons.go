package iam

import (
	"slices"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/kops"
)

var (
	disks          = []string{"arn:{partition}:ec2:*:*:snapshot/*", "arn:{partition}:ec2:*:*:volume/*"}
	securityGroups = []string{"arn:{partition}:ec2:*:*:security-group/*"}

	// keepsClusterTag matches requests that change any tag of the cluster's resources except the cluster's own tag.
	keepsClusterTag = []policy.Condition{{Operator: "Null", Key: requestTag, Values: []string{"true"}}, equals(resourceTag, "{cluster}")}
)

// taggedOnCreate returns the conditions that allow tagging a resource only as one of the actions creates it.
func taggedOnCreate(actions ...string) []policy.Condition {
	return []policy.Condition{equals(requestTag, "{cluster}"), equals("ec2:CreateAction", actions...)}
}

// addOnRows are what add-ons on the control plane call (lines 438-466, 905-986, 1108-1238, 1361-1374).
var addOnRows = slices.Concat(ccmRows, diskRows, []row{
	{roles: control, addOn: true, need: Need{
		Name: "ScaleGroups", Caller: "cluster autoscaler", Resources: everything, Conditions: hasClusterTag,
		Actions: []string{"autoscaling:SetDesiredCapacity", "autoscaling:TerminateInstanceInAutoScalingGroup"},
		Why:     "adds and removes nodes",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "KnowGroups", Caller: "cluster autoscaler", Resources: everything,
		Actions: []string{
			"autoscaling:DescribeAutoScalingGroups", "autoscaling:DescribeAutoScalingInstances", "autoscaling:DescribeLaunchConfigurations",
			"autoscaling:DescribeScalingActivities", "ec2:DescribeImages", "ec2:DescribeInstanceTypes", "ec2:DescribeLaunchTemplateVersions",
			"ec2:GetInstanceTypesFromInstanceRequirements",
		},
		Why: "looks up which nodes an Auto Scaling group would add",
	}},
	{roles: control, addOn: true, with: []Feature{Termination}, need: Need{
		Name: "HearOfTermination", Caller: "node termination handler", Resources: everything,
		Actions: []string{"autoscaling:DescribeAutoScalingInstances", "autoscaling:DescribeTags", "ec2:DescribeInstances", "sqs:DeleteMessage", "sqs:ReceiveMessage"},
		Why:     "drains nodes that AWS is about to terminate",
	}},
	{roles: control, addOn: true, with: []Feature{Termination}, need: Need{
		Name: "LetTerminate", Caller: "node termination handler", Resources: everything, Conditions: hasClusterTag, Actions: []string{"autoscaling:CompleteLifecycleAction"},
		Why: "completes the lifecycle hook of a drained node; without it each termination waits for a timeout",
	}},
	{roles: control, addOn: true, releases: kops.After(kops.ControlPlaneEditsHostedZone), dnsModes: hosted, need: hostedZonePermission("arn:{partition}:route53:::hostedzone/{zone}", "ChangeNames",
		"route53:ChangeResourceRecordSets", "route53:GetHostedZone", "route53:ListResourceRecordSets")},
	{
		roles: control, addOn: true, releases: kops.After(kops.ControlPlaneEditsHostedZone), dnsModes: hosted,
		need: hostedZonePermission("arn:{partition}:route53:::change/*", "AwaitNames", "route53:GetChange"),
	},
	{
		roles: control, addOn: true, releases: kops.After(kops.ControlPlaneEditsHostedZone), dnsModes: hosted,
		need: hostedZonePermission("*", "FindZones", "route53:ListHostedZones", "route53:ListTagsForResource"),
	},
	// Up to 1.36 the role keeps them beside roles of the add-ons' own (lines 431-432).
	{roles: control, releases: kops.ControlPlaneEditsHostedZone, dnsModes: hosted, need: hostedZonePermission("arn:{partition}:route53:::hostedzone/{zone}", "ChangeNames",
		"route53:ChangeResourceRecordSets", "route53:GetHostedZone", "route53:ListResourceRecordSets")},
	{roles: control, releases: kops.ControlPlaneEditsHostedZone, dnsModes: hosted, need: hostedZonePermission("arn:{partition}:route53:::change/*", "AwaitNames", "route53:GetChange")},
	{roles: control, releases: kops.ControlPlaneEditsHostedZone, dnsModes: hosted, need: hostedZonePermission("*", "FindZones", "route53:ListHostedZones", "route53:ListTagsForResource")},
})

func hostedZonePermission(resource, name string, actions ...string) Need {
	return Need{
		Name: name, Caller: "dns-controller, protokube", Actions: actions, Resources: []string{resource},
		Why: "keeps the API's names in the hosted zone; without it nodes do not find a new control-plane node",
	}
}

var ccmRows = []row{
	{roles: control, addOn: true, need: Need{
		Name: "KnowNetwork", Caller: "cloud-controller-manager", Resources: everything,
		Actions: []string{
			"autoscaling:DescribeAutoScalingGroups", "autoscaling:DescribeTags", "ec2:DescribeAvailabilityZones", "ec2:DescribeInstances",
			"ec2:DescribeRegions", "ec2:DescribeRouteTables", "ec2:DescribeSecurityGroups", "ec2:DescribeSubnets", "ec2:DescribeVpcs",
			"elasticloadbalancing:DescribeListeners", "elasticloadbalancing:DescribeLoadBalancerAttributes", "elasticloadbalancing:DescribeLoadBalancerPolicies",
			"elasticloadbalancing:DescribeLoadBalancers", "elasticloadbalancing:DescribeTargetGroups", "elasticloadbalancing:DescribeTargetHealth",
			"iam:CreateServiceLinkedRole", "kms:DescribeKey",
		},
		Why: "looks up nodes, and manages the load balancers of Services",
	}},
	{roles: control, addOn: true, releases: kops.CloudControllerReadsTopology, need: Need{
		Name: "KnowMoreOfNetwork", Caller: "cloud-controller-manager", Resources: everything,
		Actions: []string{"ec2:DescribeInstanceTopology", "elasticloadbalancing:DescribeTargetGroupAttributes"},
		Why:     "also needs these from kOps 1.34 on",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "ChangeOwnBalancers", Caller: "cloud-controller-manager", Resources: everything, Conditions: hasClusterTag,
		Actions: []string{
			"ec2:AuthorizeSecurityGroupIngress", "ec2:DeleteSecurityGroup", "ec2:ModifyInstanceAttribute", "ec2:RevokeSecurityGroupIngress",
			"elasticloadbalancing:AddTags", "elasticloadbalancing:ApplySecurityGroupsToLoadBalancer", "elasticloadbalancing:AttachLoadBalancerToSubnets",
			"elasticloadbalancing:ConfigureHealthCheck", "elasticloadbalancing:CreateLoadBalancerListeners", "elasticloadbalancing:CreateLoadBalancerPolicy",
			"elasticloadbalancing:DeleteListener", "elasticloadbalancing:DeleteLoadBalancer", "elasticloadbalancing:DeleteLoadBalancerListeners",
			"elasticloadbalancing:DeleteTargetGroup", "elasticloadbalancing:DeregisterInstancesFromLoadBalancer", "elasticloadbalancing:DeregisterTargets",
			"elasticloadbalancing:DetachLoadBalancerFromSubnets", "elasticloadbalancing:ModifyListener", "elasticloadbalancing:ModifyLoadBalancerAttributes",
			"elasticloadbalancing:ModifyTargetGroup", "elasticloadbalancing:RegisterInstancesWithLoadBalancer", "elasticloadbalancing:RegisterTargets",
			"elasticloadbalancing:SetLoadBalancerPoliciesForBackendServer", "elasticloadbalancing:SetLoadBalancerPoliciesOfListener",
		},
		Why: "changes load balancers and security groups that have the cluster's tag",
	}},
	{roles: control, addOn: true, releases: kops.CloudControllerReadsTopology, need: Need{
		Name: "ChangeOwnTargets", Caller: "cloud-controller-manager", Resources: everything, Conditions: hasClusterTag, Actions: []string{"elasticloadbalancing:ModifyTargetGroupAttributes"},
		Why: "changes target groups that have the cluster's tag",
	}},
	{roles: control, addOn: true, with: []Feature{ManagedGroups}, need: Need{
		Name: "SetSecurityGroups", Caller: "cloud-controller-manager", Resources: everything, Conditions: hasClusterTag, Actions: []string{"elasticloadbalancing:SetSecurityGroups"},
		Why: "gives load balancers their security groups, as nlbSecurityGroupMode requires",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "MakeOwnBalancers", Caller: "cloud-controller-manager", Resources: everything, Conditions: requestsClusterTag,
		Actions: []string{"ec2:CreateSecurityGroup", "elasticloadbalancing:CreateListener", "elasticloadbalancing:CreateLoadBalancer", "elasticloadbalancing:CreateTargetGroup"},
		Why:     "creates load balancers with the cluster's tag",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "SecurityGroupsInNetwork", Caller: "cloud-controller-manager", Resources: []string{"arn:{partition}:ec2:*:*:vpc/*"}, Actions: []string{"ec2:CreateSecurityGroup"},
		Why: "creates security groups in a VPC, which has no tag in the request",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "TagSecurityGroupsAtBirth", Caller: "cloud-controller-manager", Resources: securityGroups, Conditions: taggedOnCreate("CreateSecurityGroup"), Actions: []string{"ec2:CreateTags"},
		Why: "adds the cluster's tag to new security groups",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "TagOwnSecurityGroups", Caller: "cloud-controller-manager", Resources: securityGroups, Conditions: keepsClusterTag, Actions: []string{"ec2:CreateTags", "ec2:DeleteTags"},
		Why: "changes the tags of the cluster's resources, except the cluster's own tag",
	}},
}

var diskRows = []row{
	{roles: control, addOn: true, need: Need{
		Name: "KnowVolumes", Caller: "EBS CSI driver", Resources: everything,
		Actions: []string{"ec2:DescribeInstances", "ec2:DescribeTags", "ec2:DescribeVolumes", "ec2:DescribeVolumesModifications"},
		Why:     "looks up volumes and their attachments",
	}},
	{roles: control, addOn: true, releases: kops.EBSDriverWithoutCloning, need: Need{
		Name: "KnowAccount", Caller: "EBS CSI driver", Resources: everything, Actions: []string{"ec2:DescribeAccountAttributes"},
		Why: "kOps up to 1.35 grants it for its driver",
	}},
	{roles: control, addOn: true, releases: kops.After(kops.EBSDriverWithoutCloning), need: Need{
		Name: "KnowVolumeStatus", Caller: "EBS CSI driver", Resources: everything,
		Actions: []string{"ec2:DescribeAvailabilityZones", "ec2:DescribeInstanceTypes", "ec2:DescribeVolumeStatus"},
		Why:     "needs it from kOps 1.36 on",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "ChangeOwnVolumes", Caller: "EBS CSI driver", Resources: everything, Conditions: hasClusterTag,
		Actions: []string{"ec2:AttachVolume", "ec2:DeleteVolume", "ec2:DetachVolume", "ec2:ModifyVolume"},
		Why:     "attaches and changes volumes that have the cluster's tag; without it pods wait for their volumes",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "MakeOwnVolumes", Caller: "EBS CSI driver", Resources: everything, Conditions: requestsClusterTag, Actions: []string{"ec2:CreateVolume"},
		Why: "creates volumes with the cluster's tag",
	}},
	{roles: control, addOn: true, releases: kops.EBSDriverWithoutCloning, need: Need{
		Name: "MakeOwnSnapshots", Caller: "EBS CSI driver", Resources: everything, Conditions: requestsClusterTag, Actions: []string{"ec2:CreateSnapshot"},
		Why: "creates snapshots with the cluster's tag, up to kOps 1.35",
	}},
	{roles: control, addOn: true, releases: kops.After(kops.EBSDriverWithoutCloning), need: Need{
		Name: "CopyVolumes", Caller: "EBS CSI driver", Resources: everything, Conditions: requestsClusterTag, Actions: []string{"ec2:CopyVolumes"},
		Why: "clones volumes, from kOps 1.36 on",
	}},
	{roles: control, addOn: true, releases: kops.EBSDriverWithoutCloning, need: Need{
		Name: "TagVolumesAtBirth", Caller: "EBS CSI driver", Resources: disks, Conditions: taggedOnCreate("CreateSnapshot", "CreateVolume"), Actions: []string{"ec2:CreateTags"},
		Why: "adds the cluster's tag to new volumes and snapshots",
	}},
	{roles: control, addOn: true, releases: kops.After(kops.EBSDriverWithoutCloning), need: Need{
		Name: "TagVolumesAtBirth", Caller: "EBS CSI driver", Resources: disks, Conditions: taggedOnCreate("CopyVolumes", "CreateVolume"), Actions: []string{"ec2:CreateTags"},
		Why: "adds the cluster's tag to new volumes",
	}},
	{roles: control, addOn: true, need: Need{
		Name: "TagOwnVolumes", Caller: "EBS CSI driver", Resources: disks, Conditions: keepsClusterTag, Actions: []string{"ec2:CreateTags", "ec2:DeleteTags"},
		Why: "changes the tags of the cluster's resources, except the cluster's own tag",
	}},
	{roles: control, addOn: true, with: []Feature{Snapshots}, need: Need{
		Name: "MakeSnapshots", Caller: "EBS CSI driver", Resources: everything,
		Actions: []string{"ec2:CreateSnapshot", "ec2:DescribeAvailabilityZones", "ec2:DescribeSnapshots"}, Why: "creates snapshots of volumes",
	}},
	{roles: control, addOn: true, with: []Feature{Snapshots}, need: Need{
		Name: "DeleteOwnSnapshots", Caller: "EBS CSI driver", Resources: everything, Conditions: hasClusterTag, Actions: []string{"ec2:DeleteSnapshot"},
		Why: "deletes snapshots that have the cluster's tag",
	}},
	{roles: control, addOn: true, with: []Feature{Snapshots}, releases: kops.EBSDriverRestoresByTag, need: Need{
		Name: "RestoreOwnSnapshots", Caller: "EBS CSI driver", Resources: []string{"arn:{partition}:ec2:*:*:snapshot/*"}, Conditions: hasClusterTag, Actions: []string{"ec2:CreateVolume"},
		Why: "creates volumes from snapshots that have the cluster's tag",
	}},
	{roles: control, addOn: true, with: []Feature{Snapshots}, releases: kops.After(kops.EBSDriverWithoutCloning), need: Need{
		Name: "RestoreFast", Caller: "EBS CSI driver", Resources: everything, Conditions: hasClusterTag, Actions: []string{"ec2:EnableFastSnapshotRestores"},
		Why: "enables fast snapshot restore",
	}},
	{roles: control, addOn: true, with: []Feature{Snapshots}, releases: kops.After(kops.EBSDriverWithoutCloning), need: Need{
		Name: "TagSnapshotsAtBirth", Caller: "EBS CSI driver", Resources: disks, Conditions: taggedOnCreate("CreateSnapshot"), Actions: []string{"ec2:CreateTags"},
		Why: "adds the cluster's tag to new snapshots",
	}},
}
