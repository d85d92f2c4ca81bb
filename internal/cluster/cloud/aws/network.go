package aws

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// party is one side of a rule: the workers, the control plane or the load balancer. Its members are instances or load
// balancers.
type party struct {
	name              string
	securityGroupSets [][]string // security groups of each member, once for all that have the same
	addrs             []netip.Addr
	// allowsEgress is true if every member's security groups allow all egress.
	allowsEgress bool
	// lacksGroup is true if some member has no security group, as a network load balancer may, and so accepts all ingress.
	lacksGroup bool
}

// addSecurityGroups records the security groups of one of the instances or load balancers in p, if they are known.
func (p *party) addSecurityGroups(sgs []string) {
	if len(sgs) > 0 && !slices.ContainsFunc(p.securityGroupSets, func(have []string) bool { return slices.Equal(have, sgs) }) {
		p.securityGroupSets = append(p.securityGroupSets, sgs)
	}
}

// hasSecurityGroup reports whether all of the instances or load balancers in p have a security group, and if some do.
func (p *party) hasSecurityGroup(sg string) (all, some bool) {
	all = len(p.securityGroupSets) > 0
	for _, sgs := range p.securityGroupSets {
		if slices.Contains(sgs, sg) {
			some = true
		} else {
			all = false
		}
	}
	return all, some
}

// network returns what security groups allow between the workers, the control plane and the API load balancer. It
// ignores network ACLs and routes, which kOps leaves open.
func (l *lookup) network(ctx context.Context, groups []*group, balancers []cloud.LoadBalancer) cloud.Network {
	parties := parties(groups, balancers)
	var ids []string
	for _, p := range parties {
		for _, sgs := range p.securityGroupSets {
			ids = append(ids, sgs...)
		}
	}
	if ids = sortedUnique(ids); len(ids) == 0 {
		l.addGap(cloud.GapNetwork, "", errors.New("no security group of an instance or load balancer could be read"))
		return cloud.Network{Partial: true}
	}
	sgs, err := l.securityGroups(ctx, ids)
	if err != nil {
		l.addGap(cloud.GapNetwork, "", err)
		return cloud.Network{Partial: true}
	}
	network := networkRules(parties, sgs)
	network.Ingress = make(map[string][]cloud.Ingress, len(sgs))
	for id, sg := range sgs {
		network.Ingress[id] = ingressOf(sg)
	}
	return network
}

func ingressOf(sg types.SecurityGroup) (rules []cloud.Ingress) {
	for _, p := range sg.IpPermissions {
		for _, source := range sourcesOf(p) {
			rule := cloud.Ingress{Source: source}
			rule.Protocol, rule.Low, rule.High = portsOf(p)
			rules = append(rules, rule)
		}
	}
	return rules
}

// parties returns the security groups and addresses of the workers, the control plane and the API load balancer.
func parties(groups []*group, balancers []cloud.LoadBalancer) []*party {
	workers := &party{name: cloud.PartyWorkers}
	control := &party{name: cloud.PartyControlPlane}
	balancer := &party{name: cloud.PartyLoadBalancer}
	for _, g := range groups {
		var p *party
		switch g.Role {
		case cluster.RoleNode:
			p = workers
		case cluster.RoleControlPlane:
			p = control
		default:
			continue
		}
		p.addSecurityGroups(g.sgs) // the next instance counts as a member too
		for _, m := range g.machines {
			p.addSecurityGroups(m.sgs)
			if m.Addr.IsValid() {
				p.addrs = append(p.addrs, m.Addr)
			}
		}
	}
	for _, lb := range balancers {
		if lb.Unmanaged {
			continue // no node goes through it
		}
		balancer.lacksGroup = balancer.lacksGroup || len(lb.SecurityGroups) == 0
		balancer.addSecurityGroups(lb.SecurityGroups)
		for _, a := range lb.Addresses {
			if a.IsPrivate() {
				balancer.addrs = append(balancer.addrs, a)
			}
		}
	}
	return []*party{workers, control, balancer}
}

func (l *lookup) securityGroups(ctx context.Context, ids []string) (map[string]types.SecurityGroup, error) {
	sgs := make(map[string]types.SecurityGroup, len(ids))
	for some := range slices.Chunk(ids, 200) {
		in := &ec2.DescribeSecurityGroupsInput{GroupIds: some}
		groups, err := callPages(ctx, &l.recorder, describeSecurityGroups, fmt.Sprintf("%d security groups", len(some)), l.ec2.DescribeSecurityGroups, in, &in.NextToken,
			func(out *ec2.DescribeSecurityGroupsOutput) ([]types.SecurityGroup, *string) {
				return out.SecurityGroups, out.NextToken
			})
		if err != nil {
			return nil, err
		}

		for _, g := range groups {
			sgs[aws.ToString(g.GroupId)] = g
		}
	}
	return sgs, nil
}

// networkRules turns security groups into rules that hold for all of a party: the workers, the control plane or the
// load balancer. A security group that only some of a party have marks the result as incomplete.
func networkRules(parties []*party, sgs map[string]types.SecurityGroup) cloud.Network {
	b := networkBuilder{parties: parties, network: cloud.Network{Rules: []cloud.Rule{}}}
	for _, p := range parties {
		p.allowsEgress = allAllowEgress(p, sgs)
	}
	for _, to := range parties {
		if to.lacksGroup {
			b.markRulesIncompleteIf(true)
			if len(to.securityGroupSets) == 0 {
				b.network.Rules = append(b.network.Rules, cloud.Rule{From: cloud.PartyAnyone, To: to.name, Protocol: "all", High: 65535, Name: "no security group"})
			}
		}
		// Nothing is known of a party without members.
		b.markRulesIncompleteIf(len(to.securityGroupSets) == 0 && to.name != cloud.PartyLoadBalancer)
		for id, sg := range sgs {
			switch all, some := to.hasSecurityGroup(id); {
			case all:
				for _, permission := range sg.IpPermissions {
					b.addPermission(to, aws.ToString(sg.GroupName), permission)
				}
			case some:
				b.markRulesIncompleteIf(true)
			}
		}
		b.addJointRules(to, sgs)
	}
	slices.SortStableFunc(b.network.Rules, func(a, b cloud.Rule) int { return strings.Compare(sortKey(a), sortKey(b)) })
	return b.network
}

func sortKey(r cloud.Rule) string {
	return fmt.Sprintf("%s|%s|%s|%05d|%05d|%s|%v", r.To, r.From, r.Protocol, r.Low, r.High, r.Name, r.Sources)
}

// allAllowEgress reports whether every instance or load balancer in p has a security group that allows all egress, as
// kOps's do.
func allAllowEgress(p *party, sgs map[string]types.SecurityGroup) bool {
	return !slices.ContainsFunc(p.securityGroupSets, func(member []string) bool {
		return !slices.ContainsFunc(member, func(id string) bool { return allowsAllEgress(sgs[id]) })
	})
}

func allowsAllEgress(g types.SecurityGroup) bool {
	return slices.ContainsFunc(g.IpPermissionsEgress, func(p types.IpPermission) bool {
		return aws.ToString(p.IpProtocol) == "-1" && slices.ContainsFunc(p.IpRanges, func(r types.IpRange) bool { return aws.ToString(r.CidrIp) == "0.0.0.0/0" })
	})
}

// networkBuilder builds a network.
type networkBuilder struct {
	parties []*party
	network cloud.Network
}

func (b *networkBuilder) markRulesIncompleteIf(yes bool) {
	b.network.Partial = b.network.Partial || yes
}

// addPermission adds network rules for ingress permission p of the named security group, which all machines in to have.
func (b *networkBuilder) addPermission(to *party, name string, p types.IpPermission) {
	rule := cloud.Rule{To: to.name, Name: name}
	rule.Protocol, rule.Low, rule.High = portsOf(p)
	for _, pair := range p.UserIdGroupPairs {
		for _, from := range b.parties {
			switch all, some := from.hasSecurityGroup(aws.ToString(pair.GroupId)); {
			case all:
				b.allowFrom(rule, from)
			case some:
				b.markRulesIncompleteIf(true)
			}
		}
	}
	for _, text := range cidrsOf(p) {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			b.markRulesIncompleteIf(true)
			continue
		}
		rule.Sources = []netip.Prefix{prefix}
		if prefix.Bits() == 0 {
			anyone := rule
			anyone.From = cloud.PartyAnyone
			b.network.Rules = append(b.network.Rules, anyone)
			continue
		}
		b.network.Rules = append(b.network.Rules, rule)
		for _, from := range b.parties {
			// A range admits a party if it contains every address of the party.
			if len(from.addrs) > 0 && !slices.ContainsFunc(from.addrs, func(a netip.Addr) bool { return !prefix.Contains(a) }) {
				b.allowFrom(rule, from)
			}
		}
	}
	// Prefix lists are not resolved.
	b.markRulesIncompleteIf(len(p.PrefixListIds) > 0)
}

// addJointRules adds the ingress rules that all instances in to have, but through different security groups. An
// instance group with a securityGroupOverride has none in common with the others, and kOps gives each pair the same
// rules (v1.36.2, pkg/model/awsmodel/firewall.go).
func (b *networkBuilder) addJointRules(to *party, sgs map[string]types.SecurityGroup) {
	if len(to.securityGroupSets) == 0 {
		return
	}
	for _, id := range to.securityGroupSets[0] {
		for _, p := range sgs[id].IpPermissions {
			for _, from := range b.parties {
				rule := cloud.Rule{From: from.name, To: to.name, Name: aws.ToString(sgs[id].GroupName)}
				rule.Protocol, rule.Low, rule.High = portsOf(p)
				known := slices.ContainsFunc(b.network.Rules, func(r cloud.Rule) bool {
					return r.From == rule.From && r.To == rule.To && r.Protocol == rule.Protocol && r.Low == rule.Low && r.High == rule.High
				})
				if !known && to.allowsIngressFrom(from, rule, sgs) {
					b.allowFrom(rule, from)
				}
			}
		}
	}
}

// allowsIngressFrom reports whether every instance or load balancer in p accepts the rule's ports from a security group
// of every one in from.
func (p *party) allowsIngressFrom(from *party, rule cloud.Rule, sgs map[string]types.SecurityGroup) bool {
	for _, member := range p.securityGroupSets {
		sources := map[string]bool{}
		for _, id := range member {
			for _, permission := range sgs[id].IpPermissions {
				if protocol, low, high := portsOf(permission); protocol != rule.Protocol || low != rule.Low || high != rule.High {
					continue
				}
				for _, pair := range permission.UserIdGroupPairs {
					sources[aws.ToString(pair.GroupId)] = true
				}
			}
		}
		for _, sender := range from.securityGroupSets {
			if !slices.ContainsFunc(sender, func(id string) bool { return sources[id] }) {
				return false
			}
		}
	}
	return len(from.securityGroupSets) > 0
}

// allowFrom adds rule with from as its source. If from's security groups may restrict egress, it marks the rules
// incomplete.
func (b *networkBuilder) allowFrom(rule cloud.Rule, from *party) {
	if !from.allowsEgress {
		b.markRulesIncompleteIf(true)
		return
	}
	rule.From = from.name
	b.network.Rules = append(b.network.Rules, rule)
}

// sourcesOf returns a permission's CIDRs, and the IDs of its security groups and prefix lists.
func sourcesOf(p types.IpPermission) []string {
	sources := cidrsOf(p)
	for _, pair := range p.UserIdGroupPairs {
		sources = append(sources, aws.ToString(pair.GroupId))
	}
	for _, list := range p.PrefixListIds {
		sources = append(sources, aws.ToString(list.PrefixListId))
	}
	return sources
}

func cidrsOf(p types.IpPermission) (ranges []string) {
	for _, r := range p.IpRanges {
		ranges = append(ranges, aws.ToString(r.CidrIp))
	}
	for _, r := range p.Ipv6Ranges {
		ranges = append(ranges, aws.ToString(r.CidrIpv6))
	}
	return ranges
}

// portsOf returns protocol and ports. Protocols without ports, such as ICMP, which has types in their place, count as all
// ports.
func portsOf(p types.IpPermission) (protocol string, low, high int) {
	switch protocol = aws.ToString(p.IpProtocol); protocol {
	case "-1":
		return "all", 0, 65535
	case "6":
		protocol = "tcp"
	case "17":
		protocol = "udp"
	}
	if protocol != "tcp" && protocol != "udp" || p.FromPort == nil || p.ToPort == nil || *p.FromPort < 0 {
		return protocol, 0, 65535
	}
	return protocol, int(*p.FromPort), int(*p.ToPort)
}
