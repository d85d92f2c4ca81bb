package problem

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// observeBalancers records which load balancers exist, and which ports answer through the one that nodes use.
func (w *observer) observeBalancers(c *cluster.Cluster) {
	w.state.SpecHasClassic, w.p.Classic = c.HasClassicClass() && w.p.Via != plan.Lab, ClassicOf(c, w.o)
	for _, lb := range w.o.LoadBalancers {
		if lb.Unmanaged || w.o.IsForExternalClients(lb) {
			continue
		}
		if c.Cloud == cluster.AWS && lb.Class != "network" {
			w.state.ClassicLBEmptied = (w.state.ClassicLBEmptied || !w.state.ClassicLBExists) && hasNoTargets(lb) // of several, all
			w.state.ClassicLBExists = true
			continue
		}
		for _, a := range lb.Addresses {
			if a.IsPrivate() || inClusterNetwork(c, a) || kops.On(c.Cloud).WorkersGetPublicIPs {
				w.p.BalancerAddresses++
			}
		}
		if c.API.LoadBalancer == nil && !w.state.SpecDNSNone && kops.On(c.Cloud).AlwaysLoadBalancer {
			continue // kOps sends no worker there before the spec names it
		}
		w.state.NLBExists = true
		w.observePorts(lb, []int{443}, func(s *plan.State, yes bool) { s.NLBServesAPI = yes })
		ports := []int{kops.ControllerPort}
		if w.stored.CiliumEtcd && c.Cloud == cluster.AWS {
			// One step exposes both, as kOps does (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go:191).
			ports = append(ports, kops.CiliumEtcdPort)
		}
		w.observePorts(lb, ports, func(s *plan.State, yes bool) { s.NLBServesKopsController = yes })
	}
	for _, g := range w.o.Gaps {
		if g.What == cloud.GapLoadBalancers && !w.state.NLBExists {
			w.addFork(branch{"there is no load balancer that workers can use", func(*plan.State) {}},
				branch{"there is a load balancer that workers can use", func(s *plan.State) { s.NLBExists, s.NLBServesAPI = true, true }})
		}
	}
}

// ClassicOf returns the API's Classic Load Balancer; of several, one with targets. It is nil if there is none.
func ClassicOf(c *cluster.Cluster, o *cloud.Observation) (found *plan.ClassicBalancer) {
	for _, lb := range o.ClassicBalancers() {
		if found == nil || !hasNoTargets(lb) {
			found = &plan.ClassicBalancer{Name: lb.Name, DNSName: lb.DNSName, InSANs: slices.Contains(c.API.AdditionalSANs, lb.DNSName)}
		}
	}
	if found != nil && c.HasClassicClass() {
		found.AccessLog = c.API.LoadBalancer.AccessLog
	}
	return found
}

// hasNoTargets reports whether a load balancer was seen to have no targets at all, not
// even unhealthy ones.
func hasNoTargets(lb cloud.LoadBalancer) bool {
	l, ok := lb.Listener(443)
	return ok && l.Targets != nil && len(l.Targets) == 0
}

func inClusterNetwork(c *cluster.Cluster, a netip.Addr) bool {
	return slices.ContainsFunc(c.NetworkCIDRs, func(n netip.Prefix) bool { return n.Contains(a) })
}

// observePorts records whether all the ports answer through a load balancer, and forks if that is unknown.
func (w *observer) observePorts(lb cloud.LoadBalancer, ports []int, set func(s *plan.State, yes bool)) {
	unclear := 0
	for _, port := range ports {
		switch w.portAnswers(lb, port) {
		case cloud.No:
			set(&w.state, false)
			return
		case cloud.Unknown:
			unclear = cmp.Or(unclear, port)
		}
	}
	if unclear == 0 {
		set(&w.state, true)
		return
	}
	w.addFork(branch{fmt.Sprintf("port %d answers through %s", unclear, lb.Name), func(s *plan.State) { set(s, true) }},
		branch{fmt.Sprintf("port %d does not answer through %s", unclear, lb.Name), func(s *plan.State) { set(s, false) }})
}

func (w *observer) portAnswers(lb cloud.LoadBalancer, port int) cloud.Answer {
	l, ok := lb.Listener(port)
	switch {
	case !ok:
		return cloud.No
	case l.Serving() > 0:
		return cloud.Yes
	case len(l.Targets) > 0 && kops.On(w.p.Cloud).HealthCheckDelay > 0:
		return cloud.Yes // health is never reported here; the prove step checks from a worker before any depends on it
	case l.Targets != nil && !w.o.AnyHealthCheckInconclusive(l) && !slices.ContainsFunc(l.Targets, func(t cloud.Target) bool {
		return t.Health == cloud.TargetUnknown || t.Health == cloud.TargetInitial
	}):
		return cloud.No
	}
	return cloud.Unknown
}
