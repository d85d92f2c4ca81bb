package cluster

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// Topology is how the nodes of a cluster find its API.
type Topology string

// The topologies. Hybrid exists in kOps 1.36 only: the control plane gossips,
// workers do not. Public and private hosted DNS are recognised, not managed.
const (
	Gossip  Topology = "gossip"
	Hybrid  Topology = "hybrid"
	None    Topology = "none"
	Public  Topology = "public"
	Private Topology = "private"
)

// Topologies returns all topologies.
func Topologies() []Topology { return []Topology{Gossip, Hybrid, None, Public, Private} }

// ParseTopology reads the name of a topology.
func ParseTopology(s string) (Topology, error) {
	if t := Topology(s); slices.Contains(Topologies(), t) {
		return t, nil
	}
	return "", fmt.Errorf("unknown DNS mode %q; use one of %s", humanize.Short(s), join(Topologies()))
}

// Display returns the DNS mode as messages write it. [None] is capitalized, as in a kOps spec.
func (t Topology) Display() string {
	if t == None {
		return string(DNSNone)
	}
	return string(t)
}

// Topology returns how the cluster's nodes find the API if the given kOps release last configured them. A DNS type of
// None takes precedence over the name.
//
// For kOps 1.37 a gossip name without None still gives [Gossip]: that is what
// the nodes do, and why 1.37 refuses the spec. On GCE with a load balancer, the
// workers of kOps 1.35 boot through it but gossip afterwards; that is gossip
// too.
func (c *Cluster) Topology(r kops.Release) Topology {
	switch {
	case c.UsesNoneDNS():
		return None
	case IsGossipName(c.Name) && r.Has(kops.Hybrid) && c.UsesLoadBalancerForKopsController(r):
		return Hybrid
	case IsGossipName(c.Name):
		return Gossip
	case c.DNSType == DNSPrivate:
		return Private
	default:
		return Public
	}
}

// UsesNoneDNS reports whether the DNS type is None. It holds for any name and
// is tested before the name everywhere in kOps.
func (c *Cluster) UsesNoneDNS() bool { return c.DNSType == DNSNone }

// UsesLegacyGossip reports whether kOps of the given release treats the cluster as a gossip cluster, hybrid included.
// kOps 1.37 no longer has this test.
func (c *Cluster) UsesLegacyGossip(r kops.Release) bool {
	return r.Has(kops.Gossip) && !c.UsesNoneDNS() && IsGossipName(c.Name)
}

// UsesLoadBalancerForKopsController reports whether nodes reach kops-controller
// through the load balancer of the API. With None it is always true, even when
// the spec asks for no load balancer: see [CodeNoLoadBalancer].
func (c *Cluster) UsesLoadBalancerForKopsController(r kops.Release) bool {
	return c.UsesNoneDNS() || c.UsesLegacyGossip(r) && rulesOf(r).behindBalancer(c)
}

// AddressesForWorkers reports whether kOps has an address of the API to give to workers of a cluster with None: that of the load
// balancer which the spec asks for or, on Hetzner, which it makes anyway; on OpenStack the control plane's own, which outlast its
// machines.
func (c *Cluster) AddressesForWorkers() bool {
	return c.API.LoadBalancer != nil || slices.Contains(withoutSpec, c.Cloud)
}

// UseKopsControllerForNodeConfig reports whether workers get their
// configuration from kops-controller, instead of reading the state store.
func (c *Cluster) UseKopsControllerForNodeConfig(r kops.Release) bool {
	return !c.UsesLegacyGossip(r) ||
		c.UsesLoadBalancerForKopsController(r) ||
		slices.Contains(rulesOf(r).servedAnyway, c.Cloud)
}

// Supports reports whether kOps of the given release validates a cluster of
// this topology on this cloud. An unknown cloud supports nothing.
func Supports(cloud Cloud, t Topology, r kops.Release) bool {
	switch t {
	case Gossip:
		return r.Has(kops.Gossip) && slices.Contains(cloudTopologies(cloud), Gossip)
	case Hybrid:
		return r.Has(kops.Hybrid) && slices.Contains(cloudTopologies(cloud), Gossip)
	default:
		return slices.Contains(cloudTopologies(cloud), t)
	}
}

// cloudTopologies is kOps's matrix of clouds and topologies. It knows gossip
// but not hybrid, which is gossip to its validation.
func cloudTopologies(cloud Cloud) []Topology {
	switch cloud {
	case AWS, GCE, OpenStack:
		return []Topology{None, Gossip, Public, Private}
	case DigitalOcean, Scaleway:
		return []Topology{None, Gossip, Public}
	case Azure, Hetzner:
		return []Topology{None, Gossip}
	case Linode, Metal:
		return []Topology{None}
	default:
		return nil
	}
}
