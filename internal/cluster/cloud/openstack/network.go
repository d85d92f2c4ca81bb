package openstack

import (
	"cmp"
	"context"
	"slices"

	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/groups"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/rules"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

type securityGroup = groups.SecGroup

func (s *session) securityGroups(ctx context.Context) ([]securityGroup, error) {
	const attempt = "list security groups"
	client, err := openstack.NewNetworkV2(s.provider, s.region)
	if err != nil {
		return nil, s.explainEndpoint(attempt, err)
	}
	return listAll(ctx, attempt, groups.List(client, groups.ListOpts{}), groups.ExtractGroups)
}

// evaluateNetwork returns what the servers' security groups allow. Nova identifies groups by name, Neutron by ID; a name of two
// groups makes the network partial.
func (p *Provider) evaluateNetwork(list []servers.Server, all []securityGroup, inputIncomplete bool) cloud.Network {
	n := cloud.Network{Rules: []cloud.Rule{}, Partial: inputIncomplete}
	byName := map[string][]string{"api." + p.config.Cluster: {cloud.PartyLoadBalancer}}
	for _, s := range list {
		party := survey.Party(survey.Role(s.Metadata[metaRole]))
		for _, g := range s.SecurityGroups {
			name, _ := g["name"].(string)
			if party != "" && !slices.Contains(byName[name], party) {
				byName[name] = append(byName[name], party)
			}
		}
	}
	parties := map[string][]string{} // by group ID
	seen := map[string]bool{}
	for _, g := range all {
		if len(byName[g.Name]) == 0 {
			continue
		}
		n.Partial = n.Partial || seen[g.Name]
		seen[g.Name] = true
		parties[g.ID] = byName[g.Name]
	}
	hasGroup := map[string]bool{} // by party
	for _, g := range all {
		for _, to := range parties[g.ID] {
			hasGroup[to] = true
			for _, r := range g.Rules {
				if r.Direction != "ingress" {
					continue
				}
				out, ok := groupRules(g.Name, to, r, parties)
				n.Rules = append(n.Rules, out...)
				n.Partial = n.Partial || !ok
			}
		}
	}
	if !hasGroup[cloud.PartyControlPlane] || !hasGroup[cloud.PartyWorkers] {
		n.Partial = true // its groups are not in the list, such as another project's
	}
	return n
}

// groupRules converts a rule of the named security group into rules for traffic to to; ok is false if it cannot.
func groupRules(name, to string, r rules.SecGroupRule, parties map[string][]string) (out []cloud.Rule, ok bool) {
	rule := cloud.Rule{To: to, Protocol: cmp.Or(r.Protocol, "all"), Low: r.PortRangeMin, High: r.PortRangeMax, Name: name}
	if r.PortRangeMin == 0 && r.PortRangeMax == 0 {
		rule.High = 65535
	}
	switch {
	case r.RemoteGroupID != "":
		for _, from := range parties[r.RemoteGroupID] {
			rule.From = from
			out = append(out, rule)
		}
		return out, true // none of the cluster's parties is in the group
	case r.RemoteAddressGroupID != "":
		return nil, false
	case r.RemoteIPPrefix == "":
		rule.From = cloud.PartyAnyone
		return []cloud.Rule{rule}, true
	}
	p, ok := survey.Prefix(r.RemoteIPPrefix)
	rule.Sources = append(rule.Sources, p)
	return []cloud.Rule{rule}, ok
}
