package scaleway

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/scaleway/scaleway-sdk-go/api/lb/v1"
	"github.com/scaleway/scaleway-sdk-go/scw"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// loadBalancers returns the API load balancer, found by kOps's name for it in any zone, and its ports open to all.
func (p *Provider) loadBalancers(ctx context.Context, s *survey.Survey) (out []cloud.LoadBalancer, open []cloud.Rule, err error) {
	name := "api." + p.config.Cluster
	var mu sync.Mutex // guards the results
	err = survey.Each(ctx, p.zonesInRegion(p.balancers.Zones()), func(ctx context.Context, _ int, zone scw.Zone) error {
		r, err := p.balancers.ListLBs(&lb.ZonedAPIListLBsRequest{Zone: zone, Name: &name, ProjectID: p.projectFilter()},
			scw.WithContext(ctx), scw.WithAllPages())
		if err = rest.Classify(fmt.Sprintf("list load balancers in %s", zone), err); errors.Is(err, cloud.ErrNotFound) {
			return nil // a zone without load balancers has no such list
		}
		if err != nil {
			return err
		}
		for _, b := range r.LBs {
			if b.Name != name {
				continue // the API matches substrings
			}
			fronts, err := p.balancers.ListFrontends(&lb.ZonedAPIListFrontendsRequest{Zone: b.Zone, LBID: b.ID}, scw.WithContext(ctx), scw.WithAllPages())
			if err != nil {
				return rest.Classify("list frontends of "+b.Name, err)
			}
			listeners, rules := p.listeners(ctx, s, b, fronts.Frontends), p.openFrontendRules(ctx, s, b, fronts.Frontends)
			mu.Lock()
			out, open = append(out, toLoadBalancer(b, listeners)), append(open, rules...)
			mu.Unlock()
		}
		return nil
	})
	return out, open, err
}

func toLoadBalancer(b *lb.LB, listeners []cloud.Listener) cloud.LoadBalancer {
	out := cloud.LoadBalancer{ID: b.ID, Name: b.Name, Class: strings.ToLower(b.Type), Scheme: "internal", Listeners: listeners}
	for _, ip := range b.IP {
		addr := survey.Addr(ip.IPAddress)
		if addr.IsValid() && !addr.IsPrivate() {
			out.Scheme = "public"
		}
		out.Addresses = append(out.Addresses, addr)
	}
	return out
}

// listeners returns the frontends with the health of their servers, and records a failed read of that in s.
func (p *Provider) listeners(ctx context.Context, s *survey.Survey, b *lb.LB, fronts []*lb.Frontend) []cloud.Listener {
	health := map[[2]string]*lb.BackendServerStats{}
	stats, err := p.balancers.ListBackendStats(&lb.ZonedAPIListBackendStatsRequest{Zone: b.Zone, LBID: b.ID},
		scw.WithContext(ctx), scw.WithAllPages())
	if err = rest.Classify("list backend statistics of "+b.Name, err); err != nil {
		s.Gap(cloud.GapHealth, b.Name, err.Error())
	} else {
		for _, st := range stats.BackendServersStats {
			health[[2]string{st.BackendID, st.IP}] = st
		}
	}
	var out []cloud.Listener
	for _, f := range fronts {
		l := cloud.Listener{Port: int(f.InboundPort), Protocol: "tcp", Targets: []cloud.Target{}}
		if f.Backend != nil {
			l.Protocol = string(f.Backend.ForwardProtocol)
			l.Check = describeHealthCheck(f.Backend.HealthCheck)
			for _, ip := range f.Backend.Pool {
				t := cloud.Target{ID: ip, Port: int(f.Backend.ForwardPort), Health: cloud.TargetUnknown}
				if st := health[[2]string{f.Backend.ID, ip}]; st != nil {
					t.Health, t.Reason = targetHealth(st)
				}
				l.Targets = append(l.Targets, t)
			}
		}
		out = append(out, l)
	}
	return out
}

// openFrontendRules returns an allow-all rule for each frontend without ACLs, as kOps creates them. Access to other
// frontends stays unknown.
func (p *Provider) openFrontendRules(ctx context.Context, s *survey.Survey, b *lb.LB, fronts []*lb.Frontend) (rules []cloud.Rule) {
	for _, f := range fronts {
		r, err := p.balancers.ListACLs(&lb.ZonedAPIListACLsRequest{Zone: b.Zone, FrontendID: f.ID}, scw.WithContext(ctx))
		switch port := int(f.InboundPort); {
		case err != nil:
			s.Gap(cloud.GapNetwork, b.Name, rest.Classify(fmt.Sprintf("list ACLs of port %d", port), err).Error())
		case len(r.ACLs) == 0:
			rules = append(rules, cloud.Rule{From: cloud.PartyAnyone, To: cloud.PartyLoadBalancer, Protocol: "tcp", Low: port, High: port, Name: b.Name})
		}
	}
	return rules
}

func targetHealth(st *lb.BackendServerStats) (health cloud.TargetHealth, reason string) {
	switch {
	case st.ServerState == lb.BackendServerStatsServerStateStopping:
		return cloud.TargetDraining, ""
	case st.ServerState == lb.BackendServerStatsServerStateStarting:
		return cloud.TargetInitial, ""
	case st.LastHealthCheckStatus == lb.BackendServerStatsHealthCheckStatusFailed,
		st.ServerState == lb.BackendServerStatsServerStateStopped:
		return cloud.TargetUnhealthy, "last check " + string(st.LastHealthCheckStatus)
	case st.LastHealthCheckStatus == lb.BackendServerStatsHealthCheckStatusPassed,
		st.LastHealthCheckStatus == lb.BackendServerStatsHealthCheckStatusCondpass:
		return cloud.TargetHealthy, ""
	}
	return cloud.TargetUnknown, "last check " + string(st.LastHealthCheckStatus)
}

func describeHealthCheck(c *lb.HealthCheck) string {
	switch {
	case c == nil:
		return ""
	case c.HTTPSConfig != nil:
		return "HTTPS " + c.HTTPSConfig.URI
	case c.HTTPConfig != nil:
		return "HTTP " + c.HTTPConfig.URI
	case c.TCPConfig != nil:
		return "TCP"
	}
	return "other"
}
