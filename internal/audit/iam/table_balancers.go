package iam

import (
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/kops"
)

// balancerRows are what the AWS load balancer controller calls (lines 989-1106).
var balancerRows = []row{
	loadBalancerControllerPermission(Balancers, "KnowBalancers", nil,
		"acm:DescribeCertificate", "acm:ListCertificates", "cognito-idp:DescribeUserPoolClient",
		"ec2:DescribeAccountAttributes", "ec2:DescribeAvailabilityZones", "ec2:DescribeInstances", "ec2:DescribeInternetGateways",
		"ec2:DescribeNetworkInterfaces", "ec2:DescribeSecurityGroups", "ec2:DescribeSubnets", "ec2:DescribeVpcPeeringConnections", "ec2:DescribeVpcs",
		"elasticloadbalancing:DescribeListenerCertificates", "elasticloadbalancing:DescribeListeners", "elasticloadbalancing:DescribeLoadBalancerAttributes",
		"elasticloadbalancing:DescribeLoadBalancers", "elasticloadbalancing:DescribeRules", "elasticloadbalancing:DescribeTags",
		"elasticloadbalancing:DescribeTargetGroupAttributes", "elasticloadbalancing:DescribeTargetGroups", "elasticloadbalancing:DescribeTargetHealth"),
	loadBalancerControllerPermission(Balancers, "KnowMoreOfBalancers", nil,
		"ec2:GetSecurityGroupsForVpc", "elasticloadbalancing:DescribeCapacityReservation", "elasticloadbalancing:DescribeListenerAttributes",
		"elasticloadbalancing:DescribeTrustStores").limitedToReleases(kops.IngressCapacityReservations),
	loadBalancerControllerPermission(Balancers, "ChangeIngresses", hasClusterTag,
		"ec2:AuthorizeSecurityGroupIngress", "ec2:DeleteSecurityGroup", "ec2:RevokeSecurityGroupIngress",
		"elasticloadbalancing:AddListenerCertificates", "elasticloadbalancing:AddTags", "elasticloadbalancing:DeleteListener",
		"elasticloadbalancing:DeleteLoadBalancer", "elasticloadbalancing:DeleteRule", "elasticloadbalancing:DeleteTargetGroup",
		"elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:ModifyListener", "elasticloadbalancing:ModifyLoadBalancerAttributes",
		"elasticloadbalancing:ModifyRule", "elasticloadbalancing:ModifyTargetGroup", "elasticloadbalancing:ModifyTargetGroupAttributes",
		"elasticloadbalancing:RegisterTargets", "elasticloadbalancing:RemoveListenerCertificates", "elasticloadbalancing:RemoveTags",
		"elasticloadbalancing:SetIpAddressType", "elasticloadbalancing:SetSecurityGroups", "elasticloadbalancing:SetSubnets"),
	loadBalancerControllerPermission(Balancers, "ChangeMoreOfIngresses", hasClusterTag,
		"elasticloadbalancing:ModifyCapacityReservation", "elasticloadbalancing:ModifyListenerAttributes").limitedToReleases(kops.IngressCapacityReservations),
	// Only with the cluster's tag in 1.34.
	loadBalancerControllerPermission(Balancers, "OrderRules", hasClusterTag, "elasticloadbalancing:SetRulePriorities").limitedToReleases(kops.IngressRulePrioritiesByTag),
	loadBalancerControllerPermission(Balancers, "OrderRules", nil, "elasticloadbalancing:SetRulePriorities").limitedToReleases(kops.After(kops.IngressRulePrioritiesByTag)),
	loadBalancerControllerPermission(Balancers, "MakeIngresses", requestsClusterTag,
		"ec2:CreateSecurityGroup", "elasticloadbalancing:CreateListener", "elasticloadbalancing:CreateLoadBalancer", "elasticloadbalancing:CreateRule",
		"elasticloadbalancing:CreateTargetGroup"),
	loadBalancerControllerPermission(WAF, "UseWAF", nil,
		"elasticloadbalancing:SetWebACL", "waf-regional:AssociateWebACL", "waf-regional:DisassociateWebACL", "waf-regional:GetWebACL",
		"waf-regional:GetWebACLForResource"),
	loadBalancerControllerPermission(WAFv2, "UseWAFv2", nil,
		"elasticloadbalancing:SetWebACL", "wafv2:AssociateWebACL", "wafv2:DisassociateWebACL", "wafv2:GetWebACL", "wafv2:GetWebACLForResource"),
	loadBalancerControllerPermission(Shield, "UseShield", nil,
		"shield:CreateProtection", "shield:DeleteProtection", "shield:DescribeProtection", "shield:GetSubscriptionState"),
}

// loadBalancerControllerPermission returns the permission table's entry for actions that the spec option f needs.
func loadBalancerControllerPermission(f Feature, name string, conditions []policy.Condition, actions ...string) row {
	return row{roles: control, addOn: true, with: []Feature{f}, need: Need{
		Name: name, Caller: "AWS load balancer controller", Resources: everything, Conditions: conditions, Actions: actions,
		Why: "runs the load balancers of Ingresses and Services",
	}}
}

func (r row) limitedToReleases(releases kops.Feature) row {
	r.releases = releases
	return r
}
