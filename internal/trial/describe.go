package trial

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

func (c *copier) notef(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// noteNetwork says who can reach the copy, and what the copy can reach.
func (c *copier) noteNetwork(copied *cluster.Cluster) {
	if allowed := append(lists.Map(copied.API.Access, netip.Prefix.String), copied.API.AccessLists...); len(allowed) > 0 {
		c.notef("The copy's API accepts connections from %s, as the original's spec says.", strings.Join(allowed, ", "))
	} else {
		c.notef("The copy's API accepts no connections from outside. Add your address to spec.kubernetesApiAccess in the manifest.")
	}
	if lb := copied.API.LoadBalancer; lb == nil || lb.Type == cluster.LoadBalancerInternal {
		c.notef("The copy's API has no public load balancer. To validate and migrate the copy, you need a machine that can reach its new VPC.")
	}
	hasOwnEgress := slices.Contains(c.leftOut[ruleFor("spec.subnets.egress").reason], "spec.subnets.egress")
	if hasOwnEgress || c.spec["networkID"] != nil || c.spec["egressProxy"] != nil {
		c.notef("The copy's nodes connect to the internet without your gateways, proxies and network ACLs.")
	}
	if copied.Networking == "cni" || copied.Networking == "external" {
		c.notef("kOps does not install this cluster's CNI. The copy validates only after you have installed it.")
	}
}

// zonesWith returns the zones that have a subnet of a type.
func zonesWith(c *cluster.Cluster, subnetType string) (zones []string) {
	for _, s := range c.Subnets {
		if s.Type == subnetType && !slices.Contains(zones, s.Zone) {
			zones = append(zones, s.Zone)
		}
	}
	return zones
}

// listCosts lists what AWS charges for. All arguments are from the copy's manifest.
func listCosts(c *cluster.Cluster, defaultWarmPool object, groups map[string]object) (costs []string) {
	for _, g := range c.Groups {
		if g.Size() > 0 {
			costs = append(costs, describeInstances(g, groups[g.Name], defaultWarmPool))
		}
	}
	if c.HasClassicClass() {
		costs = append(costs, "1 Classic Load Balancer for the API, and the Network Load Balancer that replaces it")
	} else if c.API.LoadBalancer != nil {
		costs = append(costs, "1 Network Load Balancer for the API")
	}
	if len(c.GroupsOf(cluster.RoleBastion)) > 0 {
		costs = append(costs, "1 Network Load Balancer for the bastion")
	}
	if zones := len(zonesWith(c, "Private")); zones > 0 {
		costs = append(costs, humanize.Count(zones, "NAT gateway"))
	}
	return append(costs, "The EBS volumes of the instances and of etcd, public IPv4 addresses, and traffic", "Additional instances while the migration replaces nodes")
}

func describeInstances(g cluster.Group, spec, defaultWarmPool object) string {
	machineType := cmp.Or(g.MachineType, "kOps's default type")
	if spec["mixedInstancesPolicy"] != nil {
		machineType = "a type from its mixedInstancesPolicy"
	}
	text := fmt.Sprintf("%s in %s (%s)", humanize.Count(g.Size(), "instance"), g.Name, machineType)
	if g.Role == cluster.RoleNode && (spec["warmPool"] != nil || defaultWarmPool != nil) {
		text += ", and at most 1 in its warm pool"
	}
	return text
}
