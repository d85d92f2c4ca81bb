package address

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
)

// mac is an address on Ethernet.
type mac [6]byte

func (m mac) String() string { return net.HardwareAddr(m[:]).String() }

var broadcast = mac{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// packet is an ARP (RFC 826) or IPv6 neighbor discovery (RFC 4861) packet.
type packet struct {
	link mac // where it goes to, or came from
	data []byte
}

const (
	maxPacket = 128 // bytes; nothing behind them is read

	arpLength = 28

	ipv6Header, nextHeaderAt, hopLimitAt = 40, 6, 7
	icmpv6                               = 58
	solicitation, advertisement          = 135, 136
	override                             = 0x20 // of an advertisement: replace what is cached
	onLink                               = 255  // the hop limit of what no router has forwarded
)

// arpHeader says that IPv4 is resolved to Ethernet.
var arpHeader = []byte{0, 1, 8, 0, 6, 4}

// queryPacket asks for target's MAC address, with the node's own address as the sender.
func queryPacket(me mac, own, target netip.Addr) packet {
	if target.Is4() {
		return arpRequest(me, own, target)
	}
	return neighborDiscoveryPacket(own, solicitedNodeAddr(target), solicitation, 0, target, append([]byte{1, 1}, me[:]...))
}

// probePacket asks for target's MAC address without a sender address, which signals that the sender wants target (RFC
// 5227, RFC 4862).
func probePacket(me mac, target netip.Addr) packet {
	if target.Is4() {
		return arpRequest(me, netip.IPv4Unspecified(), target)
	}
	p := neighborDiscoveryPacket(netip.IPv6Unspecified(), solicitedNodeAddr(target), solicitation, 0, target, nil)
	p.link = broadcast // rivals are not in the group of an address that they do not have
	return p
}

// announcePacket tells all neighbors that this node has addr.
func announcePacket(me mac, addr netip.Addr) packet {
	if addr.Is4() {
		return arpRequest(me, addr, addr)
	}
	return neighborDiscoveryPacket(addr, netip.IPv6LinkLocalAllNodes(), advertisement, override, addr, append([]byte{2, 1}, me[:]...))
}

func arpRequest(me mac, sender, target netip.Addr) packet {
	return packet{broadcast, slices.Concat(arpHeader, []byte{0, 1}, me[:], sender.AsSlice(), make([]byte, len(me)), target.AsSlice())}
}

// solicitedNodeAddr returns the multicast group in which an address is queried.
func solicitedNodeAddr(addr netip.Addr) netip.Addr {
	a := addr.As16()
	return netip.AddrFrom16([16]byte{0xff, 2, 11: 1, 0xff, a[13], a[14], a[15]})
}

func neighborDiscoveryPacket(from, group netip.Addr, icmpType, flags byte, target netip.Addr, option []byte) packet {
	body := slices.Concat([]byte{icmpType, 0, 0, 0, flags, 0, 0, 0}, target.AsSlice(), option)
	data := slices.Concat([]byte{6 << 4, 0, 0, 0, 0, byte(len(body)), icmpv6, onLink}, from.AsSlice(), group.AsSlice(), body)
	sum := uint32(len(body) + icmpv6)
	for word := range slices.Chunk(data[8:], 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(data[ipv6Header+2:], ^uint16(sum))
	g := group.As16()
	return packet{mac{0x33, 0x33, g[12], g[13], g[14], g[15]}, data}
}

// parsePacket returns the address that a packet's sender has, or the one that it wants; neither for any other packet.
func parsePacket(data []byte) (has, wants netip.Addr) {
	switch {
	case len(data) >= arpLength && bytes.HasPrefix(data, arpHeader):
		if sender := netip.AddrFrom4([4]byte(data[14:])); !sender.IsUnspecified() {
			return sender, wants
		}
		return has, netip.AddrFrom4([4]byte(data[24:]))
	case len(data) >= ipv6Header+24 && data[nextHeaderAt] == icmpv6 && data[hopLimitAt] == onLink:
		sender, target := netip.AddrFrom16([16]byte(data[8:])), netip.AddrFrom16([16]byte(data[ipv6Header+8:]))
		switch kind := data[ipv6Header]; {
		case kind == advertisement:
			return target, wants
		case kind == solicitation && sender.IsUnspecified():
			return has, target
		}
	}
	return has, wants
}
