package audit

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/room"
	"github.com/muster-dev/muster/internal/shell"
)

// checkPodRanges reports a cluster in which a new worker would get no range for its pods. The range of an old worker is free only after
// its termination, which a surge puts off until the new one is ready.
func checkPodRanges(in Input, r *Report) {
	capacity := in.Inspection.Run.Capacity
	ranges := in.CountPodRanges(in.Inspection.Run.PodRanges)
	if capacity == nil || !ranges.AreAllTaken() {
		return // a single free range is enough, since each termination frees another
	}

	var fixes []shell.Line
	for _, group := range slices.Sorted(maps.Keys(capacity.Surge)) {
		if capacity.Surge[group] > 0 && in.hasLivingInstances(group) {
			fixes = append(fixes, in.noSurgeCommand(group))
		}
	}
	if len(fixes) == 0 {
		return
	}

	f := r.addFinding("MU711", "spec.podCIDR", "spec.podCIDR %s has %d ranges of /%d, and Nodes have all of them, so a new worker would get no addresses for its pods",
		ranges.CIDR, ranges.Taken, ranges.Bits)
	f.Next = "remove a node, or replace the workers without a surge: " + shell.Chain(fixes...).String()
}

func (in Input) hasLivingInstances(group string) bool {
	for _, g := range in.Cloud.Groups {
		if g.Name == group {
			return len(g.Living()) > 0
		}
	}

	return false
}

// CountPodRanges counts the ranges for pods, from the spec.podCIDR of the Nodes. It returns the zero value if the pods do not use them.
func (in Input) CountPodRanges(ofNodes []netip.Prefix) room.PodRanges {
	whole, isUsed := in.podCIDR()
	if !isUsed {
		return room.PodRanges{}
	}
	return room.CountPodRanges(whole, ofNodes)
}

// podCIDR returns the IPv4 network that is divided among the Nodes; false if the pods get their addresses in another way, as with Calico
// and the VPC's own addresses (v1.36.2:pkg/model/components/kubecontrollermanager.go and cilium.go).
func (in Input) podCIDR() (netip.Prefix, bool) {
	spec := in.Manifest.Spec.Cluster
	ipam := spec.At("networking", "cilium", "ipam").Text()
	isCiliumByNode := in.Spec.Networking == "cilium" && (ipam == "" || ipam == "kubernetes")
	if !isCiliumByNode && !slices.Contains([]string{"canal", "flannel", "kindnet", "kopeio", "kubenet", "kuberouter"}, in.Spec.Networking) {
		return netip.Prefix{}, false
	}

	for _, path := range [][]string{{"kubeControllerManager", "clusterCIDR"}, {"podCIDR"}, {"networking", "podCIDR"}} {
		if whole, err := netip.ParsePrefix(spec.At(path...).Text()); err == nil {
			return whole.Masked(), whole.Addr().Is4()
		}
	}

	// The default is the upper half of nonMasqueradeCIDR (v1.36.2:upup/pkg/fi/cloudup/populate_cluster_spec.go, assignSubnets).
	outer := in.Spec.NonMasqueradeCIDR.Masked()
	if !outer.Addr().Is4() || outer.IsSingleIP() {
		return netip.Prefix{}, false
	}

	address := outer.Addr().As4()
	address[outer.Bits()/8] |= 0x80 >> (outer.Bits() % 8)

	return netip.PrefixFrom(netip.AddrFrom4(address), outer.Bits()+1), true
}
