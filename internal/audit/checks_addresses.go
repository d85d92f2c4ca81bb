package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// Capacity is the room that a VPC has for more instances.
type Capacity struct {
	// Subnets are all IPv4 subnets of the VPC.
	Subnets []cloud.Subnet
	// Surge is how many new instances each worker group launches before it terminates old ones.
	Surge map[string]int
}

// minFreeAddressesForNLB is how many free addresses AWS requires in each subnet of a new NLB, unless it is internal and is given its
// address there (Network Load Balancer guide, "Update the Availability Zones for your Network Load Balancer").
const minFreeAddressesForNLB = 8

func checkFreeSubnetAddresses(in Input, r *Report) {
	capacity := in.Inspection.Run.Capacity
	if capacity == nil || in.Cloud == nil {
		return
	}
	for _, g := range in.Cloud.Groups {
		if surge := min(capacity.Surge[g.Name], len(g.Living())); surge > 0 {
			checkSurgeAddresses(in, r, g, surge)
		}
	}
	if _, exists := in.Cloud.APIBalancer(); !exists {
		if _, unknown := in.readFailureReason(cloud.GapLoadBalancers, ""); !unknown {
			checkNewBalancerAddresses(in, r)
		}
	}
}

// checkSurgeAddresses reports a group whose subnets have too few free addresses for its surge. That is a blocker only
// if no instance can launch, since a node's need beyond its first address depends on its pods.
func checkSurgeAddresses(in Input, r *Report, g cloud.Group, surge int) {
	subnets := slices.DeleteFunc(slices.Clone(in.Inspection.Run.Capacity.Subnets), func(s cloud.Subnet) bool { return !slices.Contains(g.Subnets, s.ID) })
	if len(subnets) == 0 || len(subnets) < len(g.Subnets) {
		return // an IPv6-only subnet does not run out
	}
	perNode, free, fit := addressesPerNode(g), 0, 0
	for _, s := range subnets {
		free, fit = free+s.Free, fit+s.Free/perNode
	}
	if fit >= surge {
		return
	}
	f := r.addFinding("MU711", g.Name, "%s has too few free IP addresses to surge by %d, at %d per node: %s", g.Name, surge, perNode, describeFreeAddressesBySubnet(subnets))
	f.Next = "free up addresses, add a subnet to the instance group, or replace its nodes without a surge: " + in.noSurgeCommand(g.Name).String()
	if free > 0 {
		r.downgradeAddressFinding(f)
	}
}

// noSurgeCommand returns the command after which a group's nodes are replaced without a surge. kOps refuses a maxSurge of 0
// beside a maxUnavailable of 0.
func (in Input) noSurgeCommand(group string) shell.Line {
	command := in.editGroup(group, "--set", "spec.rollingUpdate.maxSurge=0")
	if g, _ := lists.Find(in.Spec.Groups, func(g cluster.Group) bool { return g.Name == group }); strings.TrimSuffix(g.RollingUpdate.MaxUnavailable, "%") == "0" {
		return command.Add("--set spec.rollingUpdate.maxUnavailable=1")
	}
	return command
}

// addressesPerNode returns the median number of IP addresses of a group's instances. With Amazon VPC CNI or Cilium ENI
// it includes their pods' addresses.
func addressesPerNode(g cloud.Group) int {
	counts := lists.Map(g.Living(), func(i cloud.Instance) int { return i.AddressCount })
	slices.Sort(counts)
	return max(1, counts[len(counts)/2])
}

// checkNewBalancerAddresses reports subnets with too few free addresses for a new NLB. That is a blocker only if the
// spec has a load balancer; otherwise the plan may not need one.
func checkNewBalancerAddresses(in Input, r *Report) {
	var full []cloud.Subnet
	for _, wanted := range in.balancerSubnets() {
		at := slices.IndexFunc(in.Inspection.Run.Capacity.Subnets, func(s cloud.Subnet) bool {
			return s.ID == wanted.At("id").Text() || !wanted.At("id").IsSet() && s.CIDR.String() == wanted.At("cidr").Text()
		})
		if at >= 0 && in.Inspection.Run.Capacity.Subnets[at].Free < minFreeAddressesForNLB {
			full = append(full, in.Inspection.Run.Capacity.Subnets[at])
		}
	}
	if len(full) == 0 {
		return
	}
	f := r.addFinding("MU711", "spec.api.loadBalancer", "a new NLB needs %d free IP addresses in each of its subnets: %s", minFreeAddressesForNLB, describeFreeAddressesBySubnet(full))
	f.Next = "free up addresses, or choose other subnets in spec.api.loadBalancer.subnets: " + in.editCluster().String()
	if in.Spec.API.LoadBalancer == nil {
		r.downgradeAddressFinding(f)
	}
}

// downgradeAddressFinding turns a blocker into a warning.
func (r *Report) downgradeAddressFinding(f *Finding) {
	f.Severity, f.Blocks = Medium, Nothing
	r.warn("IP addresses", f.Observed+" (MU711)")
}

// balancerSubnets returns the entries of spec.subnets in which AWS would choose the addresses of the API's NLB, as kOps selects
// them (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go:68). Without a load balancer in the spec it returns those of both types.
func (in Input) balancerSubnets() (chosen []kops.Field) {
	spec := in.Manifest.Spec.Cluster
	subnets, balancer := spec.At("subnets").Items(), spec.At("api", "loadBalancer")
	if named := balancer.At("subnets").Items(); len(named) > 0 {
		return slices.DeleteFunc(subnets, func(s kops.Field) bool {
			return !slices.ContainsFunc(named, func(n kops.Field) bool {
				return n.At("name").Text() == s.At("name").Text() && !n.At("privateIPv4Address").IsSet()
			})
		})
	}
	slices.SortFunc(subnets, func(a, b kops.Field) int {
		return cmp.Or(cmp.Compare(in.subnetScore(b), in.subnetScore(a)), cmp.Compare(a.At("name").Text(), b.At("name").Text()))
	})
	type place struct {
		zone     string
		internal bool
	}
	taken := map[place]bool{}
	for _, s := range subnets {
		kind := s.At("type").Text()
		p := place{s.At("zone").Text(), kind == "Private" || kind == "DualStack"}
		if !taken[p] && (!balancer.IsSet() || p.internal == (balancer.At("type").Text() == string(cluster.LoadBalancerInternal))) {
			chosen, taken[p] = append(chosen, s), true
		}
	}
	return chosen
}

// subnetScore ranks the subnets of a zone (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go, chooseBestSubnetForELB).
func (in Input) subnetScore(subnet kops.Field) int {
	score := map[string]int{"DualStack": 2, "Utility": 3}[subnet.At("type").Text()]
	if slices.ContainsFunc(in.Spec.GroupsOf(cluster.RoleControlPlane), func(g cluster.Group) bool { return slices.Contains(g.Subnets, subnet.At("name").Text()) }) {
		score++
	}
	return score
}

func describeFreeAddressesBySubnet(subnets []cloud.Subnet) string {
	return lists.Join(subnets, func(s cloud.Subnet) string { return fmt.Sprintf("%s (%s) has %d", s.ID, s.CIDR, s.Free) })
}
