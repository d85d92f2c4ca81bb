package cluster

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/kops"
)

// NewBalancerType returns the type for a load balancer that is added to the API. A private API gets an internal one, where kOps
// has that: it needs a subnet of type Private (v1.35.1:pkg/apis/kops/validation/validation.go:263).
func (c *Cluster) NewBalancerType() LoadBalancerType {
	hasInternal := slices.Contains([]Cloud{AWS, GCE, Azure}, c.Cloud)
	if hasInternal && c.hasPrivateControlPlane() && slices.ContainsFunc(c.Subnets, func(s Subnet) bool { return s.Type == "Private" }) {
		return LoadBalancerInternal
	}
	return LoadBalancerPublic
}

// BalancerEdit returns the flags of kops edit cluster that give the API a load balancer which workers can use.
func (c *Cluster) BalancerEdit() (flags []string) {
	lb := c.API.LoadBalancer
	if lb == nil {
		flags = append(flags, "--set=spec.api.loadBalancer.type="+string(c.NewBalancerType()))
	}
	if c.Cloud == AWS {
		flags = append(flags, "--set=spec.api.loadBalancer.class="+string(LoadBalancerNetwork))
	}
	if c.hasClassicAccessLog() {
		flags = append(flags, "--unset=spec.api.loadBalancer.accessLog")
	}
	return flags
}

// HasClassicClass reports whether the spec asks for a Classic Load Balancer.
func (c *Cluster) HasClassicClass() bool {
	lb := c.API.LoadBalancer
	return lb != nil && c.Cloud == AWS && lb.Class != LoadBalancerNetwork
}

func (c *Cluster) hasClassicAccessLog() bool {
	return c.HasClassicClass() && c.API.LoadBalancer.AccessLog != nil
}

// BalancerCaveats says what becomes more exposed, or stops working, when workers start to use the API's load balancer. from is
// the DNS mode now. With create, a load balancer is added if the spec has none.
func (c *Cluster) BalancerCaveats(from DNSMode, create bool) (all []string) {
	lb := c.API.LoadBalancer
	switch isNew := lb == nil && create && !kops.On(c.Cloud).AlwaysLoadBalancer; {
	case isNew && c.NewBalancerType() == LoadBalancerInternal:
	case isNew && c.hasPrivateControlPlane():
		all = append(all, "the API is private now, and kOps can give this cluster only a public load balancer, which puts the API on the internet. "+
			"First limit spec.kubernetesApiAccess, or use --endpoints list")
	case isNew && !c.isAPIOpenToAnyone() && slices.Contains([]Cloud{DigitalOcean, Hetzner, Scaleway}, c.Cloud):
		all = append(all, fmt.Sprintf("on %s the load balancer ignores spec.kubernetesApiAccess, so it opens the API to every address. Restrict it in the cloud", c.Cloud))
	case c.hasClassicAccessLog():
		all = append(all, "an NLB needs another bucket policy for spec.api.loadBalancer.accessLog, or the update fails. "+
			"It logs only TLS listeners, so accessLog has to be removed with the change of the class, and the NLB has no access log")
	}
	// v1.36.2:pkg/model/gcemodel/api_loadbalancer.go:118
	if c.Cloud == GCE && from == Gossip && (lb != nil || create) && c.isAPIOpenToAnyone() && !c.hasPrivateControlPlane() {
		all = append(all, fmt.Sprintf("on gce, kOps opens port %d of kops-controller to spec.kubernetesApiAccess, which allows every address. Limit that field first", kops.ControllerPort))
	}
	return all
}

// hasPrivateControlPlane reports whether no node with an API server has a public address.
func (c *Cluster) hasPrivateControlPlane() bool {
	isPrivate := map[string]bool{}
	for _, s := range c.Subnets {
		isPrivate[s.Name] = s.Type == "Private" || s.Type == "DualStack"
	}
	return !slices.ContainsFunc(slices.Concat(c.GroupsOf(RoleControlPlane), c.GroupsOf(RoleAPIServer)), func(g Group) bool {
		return !g.NoPublicIP && (len(g.Subnets) == 0 || slices.ContainsFunc(g.Subnets, func(name string) bool { return !isPrivate[name] }))
	})
}

// isAPIOpenToAnyone reports whether spec.kubernetesApiAccess allows every address, which is kOps's default.
func (c *Cluster) isAPIOpenToAnyone() bool {
	return len(c.API.Access)+len(c.API.AccessLists) == 0 || slices.ContainsFunc(c.API.Access, func(p netip.Prefix) bool { return p.Bits() == 0 })
}

// GetsBalancer reports whether kOps creates an API load balancer. On OpenStack without Octavia it does not, whatever spec.api says.
func (c *Cluster) GetsBalancer() bool {
	return c.API.LoadBalancer != nil && (c.Cloud != OpenStack || c.Place.Octavia)
}
