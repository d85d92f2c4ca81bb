package room

import "net/netip"

// PodRanges counts the ranges into which a network is divided, one for the pods of each Node. The zero value sets no limit.
type PodRanges struct {
	CIDR netip.Prefix
	// Bits is the prefix length of one range.
	Bits         int
	Total, Taken int
}

// CountPodRanges counts the ranges of an IPv4 network, from the spec.podCIDR of the Nodes. It returns the zero value if none is in it.
func CountPodRanges(whole netip.Prefix, ofNodes []netip.Prefix) PodRanges {
	r := PodRanges{CIDR: whole}
	for _, own := range ofNodes {
		if whole.Contains(own.Addr()) {
			r.Taken++
			r.Bits = max(r.Bits, own.Bits())
		}
	}
	if r.Taken == 0 || r.Bits < whole.Bits() {
		return PodRanges{}
	}

	r.Total = 1 << (r.Bits - whole.Bits())
	return r
}

// AreAllTaken reports whether a new Node would get no range.
func (r PodRanges) AreAllTaken() bool { return r.Total > 0 && r.Taken >= r.Total }
