package identity

import "net/netip"

// SourceOf returns what stands for a client that has shown no identity: an IPv4 address, or an IPv6 /64, all of which one host may have.
// Invalid addresses are one source together.
func SourceOf(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap().WithZone("")
	bits := addr.BitLen()
	if addr.Is6() {
		bits = 64
	}

	source, _ := addr.Prefix(bits) // which is zero for an invalid address
	return source
}
