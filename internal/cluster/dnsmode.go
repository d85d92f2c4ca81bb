package cluster

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// DNSMode is how the nodes of a cluster find its API.
type DNSMode string

// The DNS modes. Hybrid exists in kOps 1.36 only: the control plane gossips, workers do not. Public and private hosted
// DNS are recognized, not managed.
const (
	Gossip  DNSMode = "gossip"
	Hybrid  DNSMode = "hybrid"
	None    DNSMode = "none"
	Public  DNSMode = "public"
	Private DNSMode = "private"
)

// DNSModes returns all DNS modes.
func DNSModes() []DNSMode { return []DNSMode{Gossip, Hybrid, None, Public, Private} }

// ParseDNSMode parses the name of a DNS mode.
func ParseDNSMode(s string) (DNSMode, error) {
	if t := DNSMode(s); slices.Contains(DNSModes(), t) {
		return t, nil
	}
	return "", fmt.Errorf("unknown DNS mode %q; use one of %s", humanize.Short(s), joinWithCommas(DNSModes()))
}

// Display returns the DNS mode as messages write it. [None] is capitalized, as in a kOps spec.
func (t DNSMode) Display() string {
	if t == None {
		return string(DNSNone)
	}
	return string(t)
}

// DNSMode returns how the cluster's nodes find the API if the given kOps release last configured them. A DNS type of
// None takes precedence over the name.
//
// For kOps 1.37 a gossip name without None still gives [Gossip]: that is what
// the nodes do, and why 1.37 refuses the spec. On GCE with a load balancer, the
// workers of kOps 1.35 boot through it but gossip afterwards; that is gossip
// too.
func (c *Cluster) DNSMode(r kops.Release) DNSMode {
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

// AddressesForWorkers reports whether kOps has an API address to give to the workers of a None cluster: that of the
// load balancer in the spec, that of the one kOps always creates on Hetzner, or on OpenStack those of the control
// plane, which outlive its machines.
func (c *Cluster) AddressesForWorkers() bool {
	return c.API.LoadBalancer != nil || slices.Contains(implicitAPIAddressClouds, c.Cloud)
}

// UseKopsControllerForNodeConfig reports whether workers get their
// configuration from kops-controller, instead of reading the state store.
func (c *Cluster) UseKopsControllerForNodeConfig(r kops.Release) bool {
	return !c.UsesLegacyGossip(r) ||
		c.UsesLoadBalancerForKopsController(r) ||
		slices.Contains(rulesOf(r).configServerClouds, c.Cloud)
}

// Supports reports whether the given kOps release accepts a cluster with this DNS mode on this cloud. An unknown cloud
// supports nothing.
func Supports(cloud Cloud, t DNSMode, r kops.Release) bool {
	switch t {
	case Gossip:
		return r.Has(kops.Gossip) && slices.Contains(cloudDNSModes(cloud), Gossip)
	case Hybrid:
		return r.Has(kops.Hybrid) && slices.Contains(cloudDNSModes(cloud), Gossip)
	default:
		return slices.Contains(cloudDNSModes(cloud), t)
	}
}

// cloudDNSModes is kOps's matrix of clouds and DNS modes. It lacks hybrid, which kOps validates as gossip.
func cloudDNSModes(cloud Cloud) []DNSMode {
	switch cloud {
	case AWS, GCE, OpenStack:
		return []DNSMode{None, Gossip, Public, Private}
	case DigitalOcean, Scaleway:
		return []DNSMode{None, Gossip, Public}
	case Azure, Hetzner:
		return []DNSMode{None, Gossip}
	case Linode, Metal:
		return []DNSMode{None}
	default:
		return nil
	}
}
