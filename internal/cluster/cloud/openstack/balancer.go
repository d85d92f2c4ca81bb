package openstack

import (
	"cmp"
	"context"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/listeners"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/loadbalancers"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/monitors"
	"github.com/gophercloud/gophercloud/v2/openstack/loadbalancer/v2/pools"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// loadBalancers returns the API load balancer, found by the name that kOps gives it, with its addresses and listeners.
func (p *Provider) loadBalancers(ctx context.Context, s *survey.Survey, in *session) ([]cloud.LoadBalancer, error) {
	const attempt = "list load balancers"
	client, err := openstack.NewLoadBalancerV2(in.provider, in.region)
	if err != nil {
		return nil, in.explainEndpoint(attempt, err)
	}
	name := cmp.Or(p.config.Balancer, "api."+p.config.Cluster)
	all, err := listAll(ctx, attempt, loadbalancers.List(client, loadbalancers.ListOpts{Name: name}), loadbalancers.ExtractLoadBalancers)
	if err != nil {
		return nil, err
	}
	var out []cloud.LoadBalancer
	for _, lb := range all {
		if lb.Name != name {
			continue
		}
		b := cloud.LoadBalancer{ID: lb.ID, Name: lb.Name, Class: lb.Provider, Scheme: "internal"}
		b.Addresses = append(b.Addresses, survey.Addr(lb.VipAddress))
		for _, vip := range lb.AdditionalVips {
			b.Addresses = append(b.Addresses, survey.Addr(vip.IPAddress))
		}
		floating, err := p.floatingIPs(ctx, in, lb.VipPortID)
		if err != nil {
			s.Gap(cloud.GapAddresses, lb.Name, err.Error())
		}
		if len(floating) > 0 {
			b.Scheme = "public"
			for _, f := range floating {
				b.Addresses = append(b.Addresses, survey.Addr(f.FloatingIP))
			}
		}
		if b.Listeners, err = readListeners(ctx, s, client, lb); err != nil {
			return nil, err
		}
		out = append(out, b)
	}
	return out, nil
}

func (p *Provider) floatingIPs(ctx context.Context, in *session, portID string) ([]floatingips.FloatingIP, error) {
	const attempt = "list floating addresses"
	client, err := openstack.NewNetworkV2(in.provider, in.region)
	if err != nil {
		return nil, in.explainEndpoint(attempt, err)
	}
	return listAll(ctx, attempt, floatingips.List(client, floatingips.ListOpts{PortID: portID}), floatingips.ExtractFloatingIPs)
}

func readListeners(ctx context.Context, s *survey.Survey, client *gophercloud.ServiceClient, lb loadbalancers.LoadBalancer) ([]cloud.Listener, error) {
	attempt := "list listeners of " + lb.Name
	list, err := listAll(ctx, attempt, listeners.List(client, listeners.ListOpts{LoadbalancerID: lb.ID}), listeners.ExtractListeners)
	if err != nil {
		return nil, err
	}
	var out []cloud.Listener
	for _, l := range list {
		listener := cloud.Listener{Port: l.ProtocolPort, Protocol: strings.ToLower(l.Protocol)}
		if listener.Targets, err = poolTargets(ctx, client, l.DefaultPoolID); err != nil {
			s.Gap(cloud.GapHealth, lb.Name, err.Error())
		}
		if listener.Check, err = describeHealthCheck(ctx, client, l.DefaultPoolID); err != nil {
			s.Gap(cloud.GapHealth, lb.Name, err.Error())
		}
		out = append(out, listener)
	}
	return out, nil
}

func poolTargets(ctx context.Context, client *gophercloud.ServiceClient, pool string) ([]cloud.Target, error) {
	attempt := "list members of pool " + pool
	if pool == "" {
		return []cloud.Target{}, nil
	}
	list, err := listAll(ctx, attempt, pools.ListMembers(client, pool, pools.ListMembersOpts{}), pools.ExtractMembers)
	if err != nil {
		return nil, err
	}
	out := make([]cloud.Target, 0, len(list))
	for _, m := range list {
		t := cloud.Target{ID: m.Address, Port: m.ProtocolPort, Health: targetHealth(m.OperatingStatus)}
		if t.Health != cloud.TargetHealthy {
			t.Reason = strings.ToLower(m.OperatingStatus)
		}
		out = append(out, t)
	}
	return out, nil
}

// targetHealth converts Octavia's operating status. NO_MONITOR gets traffic without being checked, which is not healthy.
func targetHealth(status string) cloud.TargetHealth {
	switch status {
	case "ONLINE":
		return cloud.TargetHealthy
	case "ERROR", "OFFLINE", "DEGRADED":
		return cloud.TargetUnhealthy
	case "DRAINING":
		return cloud.TargetDraining
	}
	return cloud.TargetUnknown
}

func describeHealthCheck(ctx context.Context, client *gophercloud.ServiceClient, pool string) (string, error) {
	attempt := "list health monitors of pool " + pool
	if pool == "" {
		return "", nil
	}
	list, err := listAll(ctx, attempt, monitors.List(client, monitors.ListOpts{PoolID: pool}), monitors.ExtractMonitors)
	if err != nil || len(list) == 0 {
		return "", err
	}
	if m := list[0]; m.URLPath != "" {
		return m.Type + " " + m.URLPath, nil
	}
	return list[0].Type, nil
}
