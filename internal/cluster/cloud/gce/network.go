package gce

import (
	"context"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
	"github.com/muster-dev/muster/internal/lists"
)

type firewall struct {
	Name         string
	Network      string
	Direction    string
	Disabled     bool
	SourceRanges []string
	SourceTags   []string
	TargetTags   []string
	// SourceServiceAccounts and TargetServiceAccounts are not used by kOps.
	SourceServiceAccounts []string
	TargetServiceAccounts []string
	Allowed               []allowed
	Denied                []allowed
}

type allowed struct {
	IPProtocol string
	Ports      []string
}

func (s *session) firewalls(ctx context.Context) ([]firewall, error) {
	return list[firewall](ctx, s, "list firewall rules", "global/firewalls", "")
}

// evaluateNetwork returns what the firewall rules of the cluster's networks allow. A load balancer passes packets through, so what
// may reach the control plane may reach the load balancer.
func evaluateNetwork(clusterName string, instances []instance, rules []firewall, inputIncomplete bool) cloud.Network {
	n := cloud.Network{Rules: []cloud.Rule{}, Partial: inputIncomplete}
	parties := map[string][]string{} // by network tag
	var networks []string
	for _, i := range instances {
		party := survey.Party(i.role(clusterName))
		for _, tag := range i.Tags.Items {
			if party != "" && (tags{[]string{tag}}).role(clusterName) != "" && !slices.Contains(parties[tag], party) {
				parties[tag] = append(parties[tag], party)
			}
		}
		for _, ni := range i.NetworkInterfaces {
			networks = append(networks, lastURLSegment(ni.Network))
		}
	}
	for _, f := range rules {
		if f.Disabled || f.Direction == "EGRESS" || !slices.Contains(networks, lastURLSegment(f.Network)) {
			continue
		}
		targets := partiesOf(parties, f.TargetTags)
		if len(f.TargetTags) == 0 {
			targets = []string{cloud.PartyControlPlane, cloud.PartyWorkers}
		}
		if len(targets) == 0 && len(f.TargetServiceAccounts) == 0 {
			continue
		}
		if len(f.Denied) > 0 || len(f.SourceServiceAccounts) > 0 || len(f.TargetServiceAccounts) > 0 {
			n.Partial = true // priorities and accounts are not modelled
			continue
		}
		for _, to := range targets {
			out, ok := f.toRules(to, partiesOf(parties, f.SourceTags))
			n.Rules = append(n.Rules, out...)
			n.Partial = n.Partial || !ok
		}
	}
	for _, r := range slices.Clone(n.Rules) {
		if r.To == cloud.PartyControlPlane {
			r.To, r.Name = cloud.PartyLoadBalancer, r.Name+" (passed through)"
			n.Rules = append(n.Rules, r)
		}
	}
	n.Rules = append(n.Rules, cloud.Rule{
		From: cloud.PartyLoadBalancer, To: cloud.PartyControlPlane, Protocol: "all", High: 65535, Name: "passed through",
	})
	return n
}

// partiesOf returns which of the workers and the control plane have one of the network tags; parties is keyed by tag.
func partiesOf(parties map[string][]string, tags []string) (out []string) {
	for _, t := range tags {
		out = lists.Union(out, parties[t])
	}
	return out
}

// toRules converts a firewall rule, given who has its target and source tags: the workers or the control plane. ok is
// false if part of it cannot be represented.
func (f firewall) toRules(to string, from []string) (out []cloud.Rule, ok bool) {
	var sources []netip.Prefix
	ok = true
	for _, r := range f.SourceRanges {
		p, valid := survey.Prefix(r)
		ok = ok && valid
		if valid {
			sources = append(sources, p)
		}
	}
	add := func(r cloud.Rule) {
		for _, party := range from {
			r.From, r.Sources = party, nil
			out = append(out, r)
		}
		if len(sources) > 0 {
			r.From, r.Sources = "", sources
			out = append(out, r)
		}
	}
	for _, a := range f.Allowed {
		r := cloud.Rule{To: to, Protocol: a.IPProtocol, High: 65535, Name: f.Name}
		if len(a.Ports) == 0 {
			add(r)
		}
		for _, ports := range a.Ports {
			var valid bool
			if r.Low, r.High, valid = survey.Ports(ports); valid {
				add(r)
			}
			ok = ok && valid
		}
	}
	return out, ok
}
