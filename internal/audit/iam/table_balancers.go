package iam

import (
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/kops"
)

// balancerRows are what the AWS load balancer controller calls (lines 989-1106).
var balancerRows = []row{
	controllerRow(Balancers, "KnowBalancers", nil,
		"acm:DescribeCertificate", "acm:ListCertificates", "cognito-idp:DescribeUserPoolClient",
		"ec2:DescribeAccountAttributes", "ec2:DescribeAvailabilityZones", "ec2:DescribeInstances", "ec2:DescribeInternetGateways",
		"ec2:DescribeNetworkInterfaces", "ec2:DescribeSecurityGroups", "ec2:DescribeSubnets", "ec2:DescribeVpcPeeringConnections", "ec2:DescribeVpcs",
		"elasticloadbalancing:DescribeListenerCertificates", "elasticloadbalancing:DescribeListeners", "elasticloadbalancing:DescribeLoadBalancerAttributes",
		"elasticloadbalancing:DescribeLoadBalancers", "elasticloadbalancing:DescribeRules", "elasticloadbalancing:DescribeTags",
		"elasticloadbalancing:DescribeTargetGroupAttributes", "elasticloadbalancing:DescribeTargetGroups", "elasticloadbalancing:DescribeTargetHealth"),
	controllerRow(Balancers, "KnowMoreOfBalancers", nil,
		"ec2:GetSecurityGroupsForVpc", "elasticloadbalancing:DescribeCapacityReservation", "elasticloadbalancing:DescribeListenerAttributes",
		"elasticloadbalancing:DescribeTrustStores").since(kops.Release134),
	controllerRow(Balancers, "ChangeIngresses", hasClusterTag,
		"ec2:AuthorizeSecurityGroupIngress", "ec2:DeleteSecurityGroup", "ec2:RevokeSecurityGroupIngress",
		"elasticloadbalancing:AddListenerCertificates", "elasticloadbalancing:AddTags", "elasticloadbalancing:DeleteListener",
		"elasticloadbalancing:DeleteLoadBalancer", "elasticloadbalancing:DeleteRule", "elasticloadbalancing:DeleteTargetGroup",
		"elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:ModifyListener", "elasticloadbalancing:ModifyLoadBalancerAttributes",
		"elasticloadbalancing:ModifyRule", "elasticloadbalancing:ModifyTargetGroup", "elasticloadbalancing:ModifyTargetGroupAttributes",
		"elasticloadbalancing:RegisterTargets", "elasticloadbalancing:RemoveListenerCertificates", "elasticloadbalancing:RemoveTags",
		"elasticloadbalancing:SetIpAddressType", "elasticloadbalancing:SetSecurityGroups", "elasticloadbalancing:SetSubnets"),
	controllerRow(Balancers, "ChangeMoreOfIngresses", hasClusterTag,
		"elasticloadbalancing:ModifyCapacityReservation", "elasticloadbalancing:ModifyListenerAttributes").since(kops.Release134),
	// Only with the cluster's tag in 1.34.
	controllerRow(Balancers, "OrderRules", hasClusterTag, "elasticloadbalancing:SetRulePriorities").only(kops.Release134),
	controllerRow(Balancers, "OrderRules", nil, "elasticloadbalancing:SetRulePriorities").since(kops.Release135),
	controllerRow(Balancers, "MakeIngresses", requestsClusterTag,
		"ec2:CreateSecurityGroup", "elasticloadbalancing:CreateListener", "elasticloadbalancing:CreateLoadBalancer", "elasticloadbalancing:CreateRule",
		"elasticloadbalancing:CreateTargetGroup"),
	controllerRow(WAF, "UseWAF", nil,
		"elasticloadbalancing:SetWebACL", "waf-regional:AssociateWebACL", "waf-regional:DisassociateWebACL", "waf-regional:GetWebACL",
		"waf-regional:GetWebACLForResource"),
	controllerRow(WAFv2, "UseWAFv2", nil,
		"elasticloadbalancing:SetWebACL", "wafv2:AssociateWebACL", "wafv2:DisassociateWebACL", "wafv2:GetWebACL", "wafv2:GetWebACLForResource"),
	controllerRow(Shield, "UseShield", nil,
		"shield:CreateProtection", "shield:DeleteProtection", "shield:DescribeProtection", "shield:GetSubscriptionState"),
}

func controllerRow(f Feature, name string, conditions []policy.Condition, actions ...string) row {
	return row{roles: control, addOn: true, with: []Feature{f}, need: Need{
		Name: name, Caller: "AWS load balancer controller", Resources: everything, Conditions: conditions, Actions: actions,
		Why: "runs the load balancers of Ingresses and Services",
	}}
}

func (r row) since(first kops.Release) row {
	r.from = first
	return r
}

func (r row) only(release kops.Release) row {
	r.from, r.to = release, release
	return r
}
