package azure

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

func (p *Provider) securityGroups(ctx context.Context) ([]networkSecurityGroup, error) {
	return list[networkSecurityGroup](ctx, p, "list network security groups", p.resourceGroupURL("Microsoft.Network/networkSecurityGroups"+networkVersion))
}

// maxPort is the highest port.
const maxPort = 65535

// rule is a security rule. The first match by priority decides.
type rule struct {
	name     string
	priority int
	allow    bool
	protocol string // tcp, udp, icmp or all
	ports    [][2]int
	from, to side
}

// side is one end of a rule.
type side struct {
	anyone         bool
	virtualNetwork bool // the tag VirtualNetwork
	internet       bool
	healthProbes   bool     // the tag AzureLoadBalancer
	groups         []string // application security groups, lower case
	prefixes       []netip.Prefix
	unsupported    bool // has something that is not represented
}

// evaluateNetwork returns what security groups allow between workers, control plane and load balancer, port range by
// port range, since cloud.Rule has no priorities or denials. missing means that the input is incomplete. Load balancers
// pass packets through unchanged; those from the cluster's network keep their source address at an internal one only. At a public one they
// have one of nat, the addresses of the NAT gateway.
func evaluateNetwork(nsgs []networkSecurityGroup, sets []scaleSet, balancers []cloud.LoadBalancer, nat []netip.Addr, missing bool) cloud.Network {
	n := cloud.Network{Rules: []cloud.Rule{}, Partial: missing || len(nsgs) == 0}
	if missing {
		return n
	}
	members := map[string]party{}
	for _, s := range sets {
		if name := survey.Party(s.role); name != "" {
			m := members[name]
			members[name] = party{groups: append(m.groups, s.asgs), addrs: append(m.addrs, s.addrs...)}
		}
	}
	for _, g := range nsgs {
		rules, complete := readRules(g)
		n.Partial = n.Partial || !complete || len(nsgs) > 1 // the association of groups and subnets is not read
		if len(nat) > 0 {
			out, _ := allowedPortRanges(rules, viaNAT, party{addrs: nat}, cloud.PartyControlPlane, members[cloud.PartyControlPlane], "tcp")
			for _, r := range out {
				r.From, r.To = cloud.PartyWorkers, cloud.PartyLoadBalancer
				n.Rules = append(n.Rules, r)
			}
		}
		for _, to := range []string{cloud.PartyControlPlane, cloud.PartyWorkers} {
			for _, from := range []string{cloud.PartyControlPlane, cloud.PartyWorkers, cloud.PartyAnyone, cloud.PartyLoadBalancer} {
				for _, protocol := range []string{"tcp", "udp"} {
					out, certain := allowedPortRanges(rules, from, members[from], to, members[to], protocol)
					n.Rules = append(n.Rules, out...)
					n.Partial = n.Partial || !certain
				}
			}
		}
	}
	for _, lb := range balancers {
		for _, r := range slices.Clone(n.Rules) {
			if r.To == cloud.PartyControlPlane && (lb.Scheme == "internal" || r.From == cloud.PartyAnyone) {
				r.To = cloud.PartyLoadBalancer
				n.Rules = append(n.Rules, r)
			}
		}
		n.Partial = n.Partial || lb.Scheme == "public" // nodes may have another way out than that gateway
	}
	return n
}

// viaNAT names the party of a NAT gateway's public addresses.
const viaNAT = "nat-gateway"

// natAddrs returns the public addresses of the cluster's NAT gateway; none if they cannot be read, which leaves unknown what they may reach.
func (p *Provider) natAddrs(ctx context.Context) (addrs []netip.Addr) {
	gateways, err := list[natGateway](ctx, p, "list NAT gateways", p.resourceGroupURL("Microsoft.Network/natGateways"+networkVersion))
	if err != nil {
		return nil
	}
	public, _ := p.publicAddrs(ctx)
	for _, g := range gateways {
		for _, ip := range g.Properties.PublicIPAddresses {
			if addr := survey.Addr(public[strings.ToLower(ip.ID)]); addr.IsValid() && g.Tags[tagCluster] == p.config.Cluster {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}

// A party is the machines of one role, as security rules select them: by application security group or by address.
type party struct {
	groups [][]string // of each scale set
	addrs  []netip.Addr
}

// match reports whether a security rule's source or destination covers the machines p; Unknown if only some of them.
func (s side) match(name string, p party) cloud.Answer {
	switch {
	case s.anyone:
		return cloud.Yes
	case name == cloud.PartyAnyone:
		return yesUnknownOrNo(s.internet, false)
	case name == cloud.PartyLoadBalancer:
		return yesUnknownOrNo(s.healthProbes, false)
	case name == viaNAT && s.internet, name != viaNAT && s.virtualNetwork:
		return cloud.Yes
	case s.unsupported:
		return cloud.Unknown
	}
	hits, all := 0, len(p.groups)
	for _, groups := range p.groups {
		if slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(s.groups, g) }) {
			hits++
		}
	}
	if hits == 0 && len(s.prefixes) > 0 {
		all = len(p.addrs)
		for _, a := range p.addrs {
			if slices.ContainsFunc(s.prefixes, func(p netip.Prefix) bool { return p.Contains(a) }) {
				hits++
			}
		}
	}
	return yesUnknownOrNo(hits > 0 && hits == all, hits > 0)
}

func yesUnknownOrNo(yes, perhaps bool) cloud.Answer {
	switch {
	case yes:
		return cloud.Yes
	case perhaps:
		return cloud.Unknown
	}
	return cloud.No
}

// allowedPortRanges returns the port ranges that security rules open from source to target, whose names are from and
// to. certain is false if, for any port, a rule that may match precedes the one that does.
func allowedPortRanges(rules []rule, from string, source party, to string, target party, protocol string) (out []cloud.Rule, certain bool) {
	edges := []int{0, maxPort + 1}
	for _, r := range rules {
		for _, p := range r.ports {
			edges = append(edges, p[0], p[1]+1)
		}
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)
	certain = true
	for i := range len(edges) - 1 {
		low, high := edges[i], edges[i+1]-1
		matched, known := firstMatch(rules, from, source, to, target, protocol, low)
		certain = certain && known
		if matched == nil || !matched.allow {
			continue
		}
		if k := len(out) - 1; k >= 0 && out[k].High == low-1 && out[k].Name == matched.name {
			out[k].High = high
			continue
		}
		out = append(out, cloud.Rule{From: from, To: to, Protocol: protocol, Low: low, High: high, Name: matched.name})
	}
	return out, certain
}

// firstMatch returns the first security rule for traffic from source to target, or nil; known is false if an earlier
// one may match.
func firstMatch(rules []rule, from string, source party, to string, target party, protocol string, port int) (r *rule, known bool) {
	known = true
	for i := range rules {
		r := &rules[i]
		if r.protocol != "all" && r.protocol != protocol || !slices.ContainsFunc(r.ports, func(p [2]int) bool { return p[0] <= port && port <= p[1] }) {
			continue
		}
		a, b := r.from.match(from, source), r.to.match(to, target)
		switch {
		case a == cloud.Yes && b == cloud.Yes:
			return r, known
		case a != cloud.No && b != cloud.No:
			known = false
		}
	}
	return nil, known
}

// readRules returns a group's inbound rules by priority. complete is false if one could not be read.
func readRules(g networkSecurityGroup) (rules []rule, complete bool) {
	all := slices.Concat(g.Properties.SecurityRules, g.Properties.DefaultSecurityRules)
	complete = len(all) > 0 // each group has default rules
	for _, r := range all {
		p := r.Properties
		if p.Direction != "Inbound" {
			complete = complete && p.Direction == "Outbound"
			continue
		}
		out := rule{name: r.Name, priority: p.Priority, allow: p.Access == "Allow", protocol: strings.ToLower(p.Protocol)}
		if out.protocol == "*" {
			out.protocol = "all"
		}
		for _, text := range nonEmpty(p.DestinationPortRange, p.DestinationPortRanges) {
			if text == "*" {
				out.ports = append(out.ports, [2]int{0, maxPort})
				continue
			}
			low, high, ok := survey.Ports(text)
			complete = complete && ok
			if ok {
				out.ports = append(out.ports, [2]int{low, high})
			}
		}
		out.from = parseRuleSourceOrDestination(nonEmpty(p.SourceAddressPrefix, p.SourceAddressPrefixes), p.SourceApplicationSecurityGroups)
		out.to = parseRuleSourceOrDestination(nonEmpty(p.DestinationAddressPrefix, p.DestinationAddressPrefixes), p.DestinationApplicationSecurityGroups)
		rules = append(rules, out)
	}
	slices.SortStableFunc(rules, func(a, b rule) int { return cmp.Compare(a.priority, b.priority) })
	return rules, complete
}

// nonEmpty merges a rule's singular and plural fields, dropping empty values.
func nonEmpty(one string, more []string) []string {
	return slices.DeleteFunc(append([]string{one}, more...), func(s string) bool { return s == "" })
}

func parseRuleSourceOrDestination(prefixes []string, groups []subResource) (s side) {
	for _, g := range groups {
		s.groups = append(s.groups, strings.ToLower(g.ID))
	}
	for _, text := range prefixes {
		switch strings.ToLower(text) {
		case "*", "any", "0.0.0.0/0", "::/0":
			s.anyone = true
		case "virtualnetwork":
			s.virtualNetwork = true
		case "internet":
			s.internet = true
		case "azureloadbalancer":
			s.healthProbes = true
		default:
			if p, ok := survey.Prefix(text); ok {
				s.prefixes = append(s.prefixes, p)
			} else {
				s.unsupported = true
			}
		}
	}
	return s
}
