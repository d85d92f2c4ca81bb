package iam

import (
	"slices"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
)

// floatingIPRow is what muster-agent hold needs. The action's resource is the interface that gets the address, and AWS
// has no condition on the address itself (Service Authorization Reference, Amazon EC2). Interfaces have their
// instance's tags (upup/pkg/fi/cloudup/awstasks/launchtemplate_target_api.go:125).
var floatingIPRow = row{roles: control, with: []Feature{FloatingIPs}, need: Need{
	Name: "HoldAddress", Caller: "muster-agent hold", Actions: []string{"ec2:AssignPrivateIpAddresses"},
	Resources: []string{"arn:{partition}:ec2:{region}:*:network-interface/*"},
	Conditions: []policy.Condition{
		equals(resourceTag, "{cluster}"), equals("aws:ResourceTag/k8s.io/role/control-plane", "1"),
		{Operator: "ArnLike", Key: "ec2:Subnet", Values: []string{"arn:{partition}:ec2:{region}:*:subnet/{subnet}"}},
	},
	Why: "assigns the instance group's floating IP to the node; without it workers cannot find a replaced control-plane node",
}}

// FloatingIPNeed returns the permission that control-plane nodes need to assign their floating IPs in t's subnets.
func FloatingIPNeed(t Terms) Need {
	t.Spec = t.Spec.With(FloatingIPs)
	return t.expandRow(floatingIPRow, t.arnPlaceholderValues())
}

// FloatingIPHook names the hook of an instance group that runs muster-agent hold.
const FloatingIPHook = "muster-address"

// hasFloatingIPHook reports whether an instance group's spec has the hook with which a node claims a floating IP.
func hasFloatingIPHook(group field) bool {
	return slices.ContainsFunc(group.at("hooks").list(), func(h field) bool { return h.at("name").text() == FloatingIPHook })
}
