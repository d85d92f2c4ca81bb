package trial

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// The types of subnets.
const (
	publicSubnet    = "Public"
	privateSubnet   = "Private"
	utilitySubnet   = "Utility"
	dualStackSubnet = "DualStack"
)

// maxZones is enough for traffic between zones. Each zone with private nodes costs a NAT gateway and an Elastic IP.
const maxZones = 2

// A network is the copy's VPC. It takes nothing from the original's but the zones, and which nodes have public addresses: the
// original's subnets may work only because of routes and gateways that are not in its spec.
type network struct {
	cidr    netip.Prefix
	isIPv6  bool
	zones   []string
	subnets []*subnet
}

// A subnet is one of the copy's.
type subnet struct {
	name, zone, kind string
	hasInstances     bool
	hasControlPlane  bool
}

// designNetwork returns the copy's network, and puts each of its instance groups into one of the subnets.
func (c *copier) designNetwork(groups []group) (*network, error) {
	cidr, err := c.chooseRange()
	if err != nil {
		return nil, err
	}
	n := &network{cidr: cidr, isIPv6: c.original.NonMasqueradeCIDR.Addr().Is6(), zones: c.chooseZones(groups)}

	for _, g := range groups {
		c.placeGroup(n, g)
	}

	c.addSubnetsOfBalancers(n, groups)
	return n, nil
}

// chooseRange returns a private range that overlaps none of the original's, so that the two VPCs can be peered. If it can, it also
// avoids the networks of the API's clients, which may be connected to the copy as well.
func (c *copier) chooseRange() (netip.Prefix, error) {
	taken := slices.Concat(c.original.NetworkCIDRs, c.rangesOfPodsAndServices())
	for _, s := range c.original.Subnets {
		taken = append(taken, s.CIDR)
	}
	clients := slices.DeleteFunc(slices.Clone(c.original.API.Access), func(p netip.Prefix) bool { return p.Bits() == 0 })

	for _, avoided := range [][]netip.Prefix{slices.Concat(taken, clients), taken} {
		for _, candidate := range candidateRanges() {
			if !slices.ContainsFunc(avoided, candidate.Overlaps) {
				return candidate, nil
			}
		}
	}

	return netip.Prefix{}, fmt.Errorf("the address ranges of %s leave no private /16 for a copy; %s", c.original.Name, dryRunInstead)
}

// candidateRanges lacks kOps's default 172.20.0.0/16, Docker's 172.17.0.0/16, and 172.31.0.0/16 of AWS's default VPC.
func candidateRanges() (all []netip.Prefix) {
	add := func(first, second int) {
		all = append(all, netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(first), byte(second)}), 16))
	}

	for second := 21; second <= 30; second++ {
		add(172, second)
	}
	for second := 255; second >= 0; second-- {
		add(10, second)
	}
	add(192, 168)

	return all
}

func (c *copier) rangesOfPodsAndServices() (ranges []netip.Prefix) {
	for _, field := range []any{
		c.spec["nonMasqueradeCIDR"], c.spec["podCIDR"], c.spec["serviceClusterIPRange"],
		objectAt(c.spec, "kubeAPIServer")["serviceClusterIPRange"], objectAt(c.spec, "cloudControllerManager")["clusterCIDR"],
	} {
		// A cluster with 0.0.0.0/0 masquerades nothing, and names its pods' range in another field.
		p, err := netip.ParsePrefix(fmt.Sprint(field))
		if err == nil && p.Bits() > 0 {
			ranges = append(ranges, p)
		}
	}
	return ranges
}

// chooseZones returns the zones of the first instance groups that have instances and no zone in common.
func (c *copier) chooseZones(groups []group) (zones []string) {
	limit := maxZones
	if c.elasticIPsOfOriginal()+maxZones > defaultElasticIPs {
		limit = 1
	}

	for _, g := range groups {
		own := c.zonesOf(g.Group)
		needsZone := g.size > 0 && len(own) > 0 && len(commonZones(own, zones)) == 0
		if needsZone && len(zones) < limit {
			zones = append(zones, own[0])
		}
	}

	return zones
}

// subnetsOf returns the original's subnets in which a group launches instances. kOps gives a group that names none all but the utility
// subnets (v1.35.1:upup/pkg/fi/cloudup/populate_instancegroup_spec.go:174).
func (c *copier) subnetsOf(g cluster.Group) (subnets []cluster.Subnet) {
	for _, s := range c.original.Subnets {
		isDefault := len(g.Subnets) == 0 && s.Type != utilitySubnet
		if isDefault || slices.Contains(g.Subnets, s.Name) {
			subnets = append(subnets, s)
		}
	}
	return subnets
}

// zonesOf returns the availability zones of a group of the original. It leaves out Local Zones, such as us-east-1-bos-1a, few of which
// have NAT gateways and load balancers, unless the control plane runs there.
func (c *copier) zonesOf(g cluster.Group) (zones []string) {
	for _, s := range c.subnetsOf(g) {
		isLocal := strings.HasPrefix(s.Zone, c.original.AWSRegion()+"-")
		if !isLocal || g.Role == cluster.RoleControlPlane {
			zones = append(zones, s.Zone)
		}
	}
	return zones
}

func commonZones(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(zone string) bool { return !slices.Contains(b, zone) })
}

// isPrivate reports whether the instances of a group of the original have no public addresses.
func (c *copier) isPrivate(g cluster.Group) bool {
	for _, s := range c.subnetsOf(g) {
		if s.Type == privateSubnet || s.Type == dualStackSubnet {
			return true
		}
	}
	return g.NoPublicIP
}

// placeGroup gives a group one subnet, from which its instances can reach the internet.
func (c *copier) placeGroup(n *network, g group) {
	zone := n.zones[0]
	if common := commonZones(c.zonesOf(g.Group), n.zones); len(common) > 0 {
		zone = common[0]
	} else if g.size > 0 {
		c.notef("The copy has %s in %s, unlike the original. If EC2 does not offer its instance type there, change its machineType.", g.Name, zone)
	}

	// kubenet needs all nodes in one route table, and kOps gives each private zone its own (v1.35.1:upup/pkg/fi/cloudup/new_cluster.go:1320).
	kind := publicSubnet
	switch {
	case c.isPrivate(g.Group) && c.original.Networking == "kubenet":
		c.notef("The instances of %s get public addresses, because kubenet does not work in the private subnets that kOps creates.", g.Name)
		delete(g.spec, "associatePublicIp")
	case c.isPrivate(g.Group):
		kind = privateSubnet
	}

	// A control-plane node finds its floating IP by its subnet, so it needs one of its own. IPv6 clusters have no floating IPs.
	s := n.ensureSubnet(zone, kind)
	isControlPlane := g.Role == cluster.RoleControlPlane
	if isControlPlane && s.hasControlPlane && !n.isIPv6 {
		s = n.addSubnet(fmt.Sprintf("%s-%d", s.name, len(n.subnets)+1), zone, kind)
	}

	s.hasInstances = true
	s.hasControlPlane = s.hasControlPlane || isControlPlane
	g.spec["subnets"] = []string{s.name}

	// kOps puts a zone's NAT gateway into its utility subnet (v1.35.1:pkg/model/awsmodel/network.go:404).
	if kind == privateSubnet {
		n.ensureSubnet(zone, utilitySubnet)
	}
}

// addSubnetsOfBalancers gives each zone a private subnet if a load balancer is internal, since kOps puts that into no other
// (v1.35.1:pkg/model/awsmodel/api_loadbalancer.go:105). Each zone already has a subnet for a public one.
func (c *copier) addSubnetsOfBalancers(n *network, groups []group) {
	api := c.original.API.LoadBalancer
	hasInternalAPI := api != nil && api.Type == cluster.LoadBalancerInternal
	bastionType := objectAt(c.spec, "topology", "bastion", "loadBalancer")["type"]
	hasInternalBastion := slices.ContainsFunc(groups, isBastion) && bastionType == string(cluster.LoadBalancerInternal)

	if hasInternalAPI || hasInternalBastion {
		for _, zone := range n.zones {
			n.ensureSubnet(zone, privateSubnet)
		}
	}
}

// ensureSubnet returns a zone's first subnet of a type, which it adds if there is none.
func (n *network) ensureSubnet(zone, kind string) *subnet {
	for _, s := range n.subnets {
		if s.zone == zone && s.kind == kind {
			return s
		}
	}

	if kind == publicSubnet {
		return n.addSubnet(zone, zone, kind)
	}
	return n.addSubnet(strings.ToLower(kind)+"-"+zone, zone, kind)
}

func (n *network) addSubnet(name, zone, kind string) *subnet {
	s := &subnet{name: name, zone: zone, kind: kind}
	n.subnets = append(n.subnets, s)
	return s
}

// natGateways returns how many kOps creates, each with an Elastic IP. With IPv6, public nodes need one too, for NAT64.
func (n *network) natGateways() int {
	zones := map[string]bool{}
	for _, s := range n.subnets {
		if s.hasInstances && (s.kind == privateSubnet || n.isIPv6) {
			zones[s.zone] = true
		}
	}
	return len(zones)
}

// writeTo puts the network into the spec of a cluster. Each subnet is a /22, which has room for pods with addresses of the VPC.
func (n *network) writeTo(spec object) {
	var subnets []object
	for i, s := range n.subnets {
		first := n.cidr.Addr().As4()
		first[2] = byte(4 * i)
		fields := object{"name": s.name, "zone": s.zone, "type": s.kind, "cidr": netip.PrefixFrom(netip.AddrFrom4(first), 22).String()}

		if n.isIPv6 {
			fields["ipv6CIDR"] = fmt.Sprintf("/64#%x", i) // a part of the range that AWS assigns to the VPC
		}
		if s.kind == privateSubnet && !s.hasInstances {
			fields["egress"] = "External" // a load balancer needs no NAT gateway
		}

		subnets = append(subnets, fields)
	}

	spec["networkCIDR"], spec["subnets"] = n.cidr.String(), subnets
}
