package azure

import (
	"context"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// loadBalancers returns the load balancers in the resource group that have the cluster's tag.
func (p *Provider) loadBalancers(ctx context.Context, s *survey.Survey) ([]cloud.LoadBalancer, error) {
	all, err := list[loadBalancer](ctx, p, "list load balancers", p.resourceGroupURL("Microsoft.Network/loadBalancers"+networkVersion))
	var out []cloud.LoadBalancer
	for _, lb := range all {
		if lb.Tags[tagCluster] != p.config.Cluster {
			continue
		}
		b := cloud.LoadBalancer{ID: lb.ID, Name: lb.Name, Scheme: "internal", Class: strings.ToLower(lb.SKU.Name), Listeners: listeners(lb)}
		var public []string
		for _, f := range lb.Properties.FrontendIPConfigurations {
			b.Addresses = append(b.Addresses, survey.Addr(f.Properties.PrivateIPAddress))
			if id := f.Properties.PublicIPAddress.ID; id != "" {
				b.Scheme = "public"
				public = append(public, strings.ToLower(id))
			}
		}
		if len(public) > 0 {
			addrs, err := p.publicAddrs(ctx)
			if err != nil {
				s.Gap(cloud.GapAddresses, b.Name, err.Error())
			}
			for _, id := range public {
				b.Addresses = append(b.Addresses, survey.Addr(addrs[id]))
			}
		}
		s.Gap(cloud.GapHealth, b.Name, "Azure reports the health of load balancer targets only in its metrics")
		out = append(out, b)
	}
	return out, err
}

// publicAddrs returns the public addresses of the resource group by ID.
func (p *Provider) publicAddrs(ctx context.Context) (map[string]string, error) {
	all, err := list[publicIPAddress](ctx, p, "list public addresses", p.resourceGroupURL("Microsoft.Network/publicIPAddresses"+networkVersion))
	out := map[string]string{}
	for _, a := range all {
		out[strings.ToLower(a.ID)] = a.Properties.IPAddress
	}
	return out, err
}

// listeners returns the load balancing rules. Targets are the members of the backend pool; the API does not return their
// health.
func listeners(lb loadBalancer) (out []cloud.Listener) {
	checks := map[string]string{}
	for _, probe := range lb.Properties.Probes {
		checks[strings.ToLower(probe.ID)] = strings.TrimSpace(strings.ToUpper(probe.Properties.Protocol) + " " + probe.Properties.RequestPath)
	}
	pools := map[string][]string{}
	for _, pool := range lb.Properties.BackendAddressPools {
		at := strings.ToLower(pool.ID)
		for _, member := range pool.Properties.BackendIPConfigurations {
			if id := machineOf(member.ID); id != "" {
				pools[at] = append(pools[at], id)
			}
		}
	}
	for _, rule := range lb.Properties.LoadBalancingRules {
		r := rule.Properties
		l := cloud.Listener{
			Port: r.FrontendPort, Protocol: strings.ToLower(r.Protocol), Check: checks[strings.ToLower(r.Probe.ID)], Targets: []cloud.Target{},
		}
		for _, id := range pools[strings.ToLower(r.BackendAddressPool.ID)] {
			l.Targets = append(l.Targets, cloud.Target{ID: id, Port: r.BackendPort, Health: cloud.TargetUnknown})
		}
		out = append(out, l)
	}
	return out
}

var scaleSetVMPattern = regexp.MustCompile(`(?i)/virtualMachineScaleSets/([^/]+)/virtualMachines/([^/]+)/`)

// machineOf returns the ID that [toMachine] gives the VM of an IP configuration; empty if it is in no scale set.
func machineOf(ipConfigID string) string {
	m := scaleSetVMPattern.FindStringSubmatch(ipConfigID)
	if m == nil {
		return ""
	}
	return m[1] + "_" + m[2]
}

// normalizeTargetIDs replaces the IDs of targets by those of the instances: Azure's IDs are case-insensitive.
func normalizeTargetIDs(balancers []cloud.LoadBalancer, groups []cloud.Group) {
	ids := map[string]string{}
	for _, g := range groups {
		for _, in := range g.Instances {
			ids[strings.ToLower(in.ID)] = in.ID
		}
	}
	for _, lb := range balancers {
		for _, l := range lb.Listeners {
			for i, t := range l.Targets {
				if id, ok := ids[strings.ToLower(t.ID)]; ok {
					l.Targets[i].ID = id
				}
			}
		}
	}
}
