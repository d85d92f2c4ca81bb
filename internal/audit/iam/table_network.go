package iam

import "github.com/muster-dev/muster/internal/kops"

const whySourceDestCheck = "disables the source/destination check, which would drop pod traffic between nodes"

// networkRows are the permissions for pod addresses and routes (lines 410-424, 478-492, 512-526, 826-853, 1319-1359).
// Without them new pods get no address, or cannot be reached from other nodes.
var networkRows = []row{
	{roles: allNodes, with: []Feature{AmazonVPC}, need: Need{
		Name: "AmazonVPCAddresses", Caller: "Amazon VPC CNI", Resources: everything,
		Actions: []string{
			"ec2:AssignPrivateIpAddresses", "ec2:AttachNetworkInterface", "ec2:CreateNetworkInterface", "ec2:DeleteNetworkInterface",
			"ec2:DescribeInstances", "ec2:DescribeInstanceTypes", "ec2:DescribeNetworkInterfaces", "ec2:DescribeTags",
			"ec2:DetachNetworkInterface", "ec2:ModifyNetworkInterfaceAttribute", "ec2:UnassignPrivateIpAddresses",
		},
		Why: "assigns IP addresses to pods from the node's network interfaces; without it new pods get no address",
	}},
	{roles: allNodes, with: []Feature{AmazonVPC}, releases: kops.AmazonVPCReadsSubnets, need: Need{
		Name: "AmazonVPCSubnets", Caller: "Amazon VPC CNI", Resources: everything, Actions: []string{"ec2:DescribeSubnets"},
		Why: "picks the subnet of new network interfaces",
	}},
	{roles: allNodes, with: []Feature{AmazonVPC}, releases: kops.AmazonVPCReadsSecurityGroups, need: Need{
		Name: "AmazonVPCSecurityGroups", Caller: "Amazon VPC CNI", Resources: everything, Actions: []string{"ec2:DescribeSecurityGroups"},
		Why: "picks the security groups of new network interfaces",
	}},
	{roles: allNodes, with: []Feature{AmazonVPC}, need: Need{
		Name: "AmazonVPCTags", Caller: "Amazon VPC CNI", Resources: []string{"arn:{partition}:ec2:*:*:network-interface/*"}, Actions: []string{"ec2:CreateTags"},
		Why: "tags the network interfaces that it creates",
	}},
	{roles: withAPI, with: []Feature{CiliumENI}, need: Need{
		Name: "CiliumAddresses", Caller: "Cilium operator", Resources: everything,
		Actions: []string{
			"ec2:AssignPrivateIpAddresses", "ec2:AttachNetworkInterface", "ec2:CreateNetworkInterface", "ec2:CreateTags", "ec2:DeleteNetworkInterface",
			"ec2:DescribeNetworkInterfaces", "ec2:DescribeSecurityGroups", "ec2:DescribeSubnets", "ec2:DescribeVpcs",
			"ec2:ModifyNetworkInterfaceAttribute", "ec2:UnassignPrivateIpAddresses",
		},
		Why: "attaches the network interfaces from which pods get their IP addresses; without it new pods get no address",
	}},
	{roles: withAPI, with: []Feature{CiliumENI}, releases: kops.CiliumReadsPeerings, need: Need{
		Name: "CiliumPeerings", Caller: "Cilium operator", Resources: everything, Actions: []string{"ec2:DescribeVpcPeeringConnections", "ec2:DetachNetworkInterface"},
		Why: "also needs these up to kOps 1.33",
	}},
	{roles: withAPI, with: []Feature{CiliumENI}, releases: kops.After(kops.CiliumReadsPeerings), need: Need{
		Name: "CiliumRoutes", Caller: "Cilium operator", Resources: everything, Actions: []string{"ec2:DescribeInstances", "ec2:DescribeRouteTables", "ec2:DescribeTags"},
		Why: "also needs these from kOps 1.34 on",
	}},
	{roles: allNodes, with: []Feature{Calico}, need: Need{
		Name: "CalicoForwarding", Caller: "Calico", Resources: everything, Actions: []string{"ec2:DescribeInstances", "ec2:ModifyNetworkInterfaceAttribute"}, Why: whySourceDestCheck,
	}},
	{roles: workers, with: []Feature{KubeRouter}, releases: kops.UnconditionalSourceDestCheck, need: Need{
		Name: "KubeRouterForwarding", Caller: "kube-router", Resources: everything, Actions: []string{"ec2:ModifyInstanceAttribute"}, Why: whySourceDestCheck,
	}},
	{roles: workers, with: []Feature{KubeRouter}, releases: kops.After(kops.UnconditionalSourceDestCheck), need: Need{
		Name: "KubeRouterForwarding", Caller: "kube-router", Resources: everything, Actions: []string{"ec2:ModifyInstanceAttribute"}, Conditions: hasClusterTag, Why: whySourceDestCheck,
	}},
	{roles: allNodes, with: []Feature{Kindnet}, releases: kops.UnconditionalSourceDestCheck, need: Need{
		Name: "KindnetForwarding", Caller: "kindnet", Resources: everything, Actions: []string{"ec2:ModifyInstanceAttribute"}, Why: whySourceDestCheck,
	}},
	{roles: allNodes, with: []Feature{Kindnet}, releases: kops.After(kops.UnconditionalSourceDestCheck), need: Need{
		Name: "KindnetForwarding", Caller: "kindnet", Resources: everything, Actions: []string{"ec2:ModifyInstanceAttribute"}, Conditions: hasClusterTag, Why: whySourceDestCheck,
	}},
	{roles: control, addOn: true, with: []Feature{Kubenet}, need: Need{
		Name: "PodRoutes", Caller: "cloud-controller-manager", Resources: everything, Actions: []string{"ec2:CreateRoute", "ec2:DeleteRoute"}, Conditions: hasClusterTag,
		Why: "routes each node's pods; without it pods of new nodes cannot be reached",
	}},
}

// registryRows are the permissions for pulling images (lines 792-824).
var registryRows = []row{
	{roles: allNodes, with: []Feature{Registry}, need: Need{
		Name: "PullImages", Caller: "kubelet",
		Actions: []string{
			"ecr:BatchCheckLayerAvailability", "ecr:BatchGetImage", "ecr:DescribeRepositories", "ecr:GetAuthorizationToken",
			"ecr:GetDownloadUrlForLayer", "ecr:GetRepositoryPolicy", "ecr:ListImages",
		},
		Resources: everything, Why: "pulls images from ECR, because spec.iam.allowContainerRegistry is set",
	}},
	{roles: allNodes, with: []Feature{RegistryCache}, need: Need{
		Name: "FillImageCache", Caller: "containerd",
		Actions:   []string{"ecr:BatchImportUpstreamImage", "ecr:CreateRepository", "ecr:ReplicateImage", "ecr:TagResource"},
		Resources: everything, Why: "pulls images of other registries through the ECR pull-through cache",
	}},
}
