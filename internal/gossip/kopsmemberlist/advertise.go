package kopsmemberlist

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/muster-dev/muster/internal/gossip/netaddr"
	"github.com/muster-dev/muster/internal/kops"
)

// advertiseAddrFor returns the address to advertise, given the seeds. The default route need not lead to them: on
// Hetzner it has a public address, and the cluster's network is on another interface.
func (c Config) advertiseAddrFor(seeds []netip.AddrPort) netip.Addr {
	if !c.Listen.Addr().IsUnspecified() {
		return c.advertise
	}
	var sources []netip.Prefix
	for _, seed := range seeds {
		if a := sourceAddrTo(seed.Addr()); a.Is4() && a.IsGlobalUnicast() {
			sources = append(sources, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	if len(sources) == 0 {
		return c.advertise
	}
	return pickAddr(sources)
}

// sourceAddrTo returns the address from which this machine reaches another, or the zero value if it has no route there. It sends nothing.
func sourceAddrTo(to netip.Addr) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, kops.ProtokubeMemberlistPort)))
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = conn.Close() }() // nothing was sent
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// defaultAdvertiseAddr returns this machine's address in its network. It avoids container bridges, which other members
// cannot reach.
func defaultAdvertiseAddr() (netip.Addr, error) {
	home, err := netaddr.Uplink()
	if a := pickAddr(home); err == nil && a.IsValid() {
		return a, nil
	}
	all, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("find the address to advertise: %w", err)
	}
	var private []netip.Prefix
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsPrivate() {
			private = append(private, p)
		}
	}
	if a := pickAddr(private); a.IsValid() {
		return a, nil
	}
	return netip.Addr{}, errors.New("this machine has no private address to advertise; listen on a specific one")
}

// pickAddr prefers private addresses, and then IPv4, which kOps advertises.
func pickAddr(all []netip.Prefix) (best netip.Addr) {
	rank := func(a netip.Addr) (r int) {
		if a.IsPrivate() {
			r += 2
		}
		if a.Is4() {
			r++
		}
		return r
	}
	for _, p := range all {
		if a := p.Addr().Unmap(); !best.IsValid() || rank(a) > rank(best) {
			best = a
		}
	}
	return best
}
