package trial

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
)

// AWS's default quotas for a region (EC2 User Guide, "Elastic IP address quota"; VPC User Guide, "Amazon VPC quotas").
const (
	defaultElasticIPs = 5
	defaultVPCs       = 5
)

// listCosts lists what AWS charges for.
func (c *copier) listCosts(groups []group, n *network) (costs []string) {
	for _, g := range groups {
		if g.size > 0 {
			costs = append(costs, c.describeInstances(g))
		}
	}

	if c.original.HasClassicClass() {
		costs = append(costs, "1 Classic Load Balancer for the API, and the Network Load Balancer that replaces it")
	} else if c.original.API.LoadBalancer != nil {
		costs = append(costs, "1 Network Load Balancer for the API")
	}
	if slices.ContainsFunc(groups, isBastion) {
		costs = append(costs, "1 Network Load Balancer for the bastion")
	}
	if gateways := n.natGateways(); gateways > 0 {
		costs = append(costs, humanize.Count(gateways, "NAT gateway"))
	}

	return append(costs, "The EBS volumes of the instances and of etcd, public IPv4 addresses, and traffic", "Additional instances while the migration replaces nodes")
}

func (c *copier) describeInstances(g group) string {
	machineType := cmp.Or(g.MachineType, "kOps's default type")
	if g.spec["mixedInstancesPolicy"] != nil {
		machineType = "a type from its mixedInstancesPolicy"
	}

	text := fmt.Sprintf("%s in %s (%s)", humanize.Count(g.size, "instance"), g.Name, machineType)
	if c.hasWarmPool(g) {
		text += ", and at most 1 in its warm pool"
	}
	return text
}

// noteSizes says which groups have no instances, and which have larger ones than a cluster without workloads needs.
func (c *copier) noteSizes(groups []group) {
	var empty, oversized []string
	for _, g := range groups {
		large := slices.DeleteFunc(instanceTypesOf(g), isSmallType)
		switch {
		case g.size == 0:
			empty = append(empty, g.Name)
		case len(large) > 0:
			oversized = append(oversized, fmt.Sprintf("%s (%s)", g.Name, strings.Join(large, ", ")))
		}
	}

	if len(empty) > 0 {
		c.notef("These groups have the minimum size 0, and get no instance: %s. To try one, set its minSize and maxSize to 1 in the manifest.", strings.Join(empty, ", "))
	}
	if len(oversized) > 0 {
		c.notef("To pay less, you can lower these instance types in the manifest to the size large, with the same architecture: %s.", strings.Join(oversized, ", "))
	}
}

// instanceTypesOf returns the types that a group may launch, as far as its spec names them.
func instanceTypesOf(g group) (types []string) {
	mixed, _ := objectAt(g.spec, "mixedInstancesPolicy")["instances"].([]any)
	for _, instanceType := range mixed {
		types = append(types, fmt.Sprint(instanceType))
	}

	if len(types) == 0 && g.MachineType != "" {
		return []string{g.MachineType}
	}
	return types
}

func isSmallType(instanceType string) bool {
	_, size, _ := strings.Cut(instanceType, ".")
	return slices.Contains([]string{"nano", "micro", "small", "medium", "large"}, size)
}

// listQuotas lists what the copy takes from the quotas that accounts tend to reach.
func (c *copier) listQuotas(groups []group, n *network) []string {
	quotas := []string{fmt.Sprintf("1 VPC with an internet gateway. The default quota is %d of each.", defaultVPCs)}

	if needed := n.natGateways(); needed > 0 {
		used := c.elasticIPsOfOriginal()
		text := fmt.Sprintf("%s. The default quota is %d, of which the original's spec uses %d.", humanize.Count(needed, "Elastic IP"), defaultElasticIPs, used)
		if used+needed > defaultElasticIPs {
			text += fmt.Sprintf(" The quota \"EC2-VPC Elastic IPs\" has to be at least %d.", used+needed)
		}
		quotas = append(quotas, text)
	}

	instances := 0
	for _, g := range groups {
		instances += g.size
	}

	return append(quotas, fmt.Sprintf("The vCPUs of %s, and up to twice as many while the migration replaces nodes.", humanize.Count(instances, "instance")))
}

// elasticIPsOfOriginal counts the addresses that the original's spec shows: those of its NAT gateways and of its load balancer.
// A shared VPC may have more.
func (c *copier) elasticIPsOfOriginal() int {
	owners := map[string]bool{}

	for _, s := range objectsIn(c.spec["subnets"]) {
		egress, _ := s["egress"].(string)
		isPrivate := s["type"] == privateSubnet || s["type"] == dualStackSubnet

		switch {
		case strings.HasPrefix(egress, "nat-"), strings.HasPrefix(egress, "eipalloc-"):
			owners[egress] = true
		case isPrivate && egress == "" && s["id"] == nil:
			owners[fmt.Sprint(s["zone"])] = true
		}
	}

	for _, s := range objectsIn(objectAt(c.spec, "api", "loadBalancer")["subnets"]) {
		if id, isSet := s["allocationId"].(string); isSet {
			owners[id] = true
		}
	}

	return len(owners)
}
