package address

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// subnet is a subnet that the node is in.
type subnet struct {
	device net.Interface
	own    netip.Prefix // the node's own address, with the subnet's length
}

// binding is a floating IP and the interface that it belongs on. It has a full-length prefix there, which distinguishes
// it from the node's own address.
type binding struct {
	subnet
	addr netip.Addr
}

func localEthernetSubnets() (all []subnet, err error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	for _, d := range devices {
		prefixes, err := interfacePrefixes(d)
		if err != nil {
			return nil, err
		}
		for _, p := range prefixes {
			if len(d.HardwareAddr) == len(mac{}) && !p.IsSingleIP() {
				all = append(all, subnet{d, p})
			}
		}
	}
	return all, nil
}

func interfacePrefixes(d net.Interface) (all []netip.Prefix, err error) {
	addrs, err := d.Addrs()
	if err != nil {
		return nil, fmt.Errorf("list addresses of %s: %w", d.Name, err)
	}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, p)
		}
	}
	return all, nil
}

// chooseBinding picks the one floating IP of addrs that is in a local subnet, and returns it with that interface.
func chooseBinding(subnets []subnet, addrs []netip.Addr) (p binding, err error) {
	for _, s := range subnets {
		for _, a := range addrs {
			switch {
			case !s.own.Contains(a):
			case p.addr == a: // the first of the node's addresses there is its own
			case p.addr.IsValid():
				return p, fmt.Errorf("both %s and %s are in subnets of this node; pass only one of them", p.addr, a)
			case s.own.Addr() == a:
				return p, fmt.Errorf("%s is this node's own address on %s; a floating IP must be an unused address", a, s.device.Name)
			default:
				p = binding{s, a}
			}
		}
	}
	if !p.addr.IsValid() {
		return p, fmt.Errorf("none of %v is in a subnet of this node", addrs)
	}
	return p, nil
}

// snapshot is what the interface has at one moment.
type snapshot struct {
	has    bool // the floating IP
	hasOwn bool // the node's own address
	// ahead means that the floating IP is listed before the node's own address, as after DHCP has added that again. Calico's
	// autodetection takes the first (projectcalico/calico#6711). IPv6 has no primary address: Linux lists the newest first.
	ahead bool
}

// observe reports whether the interface has the floating IP and the node's own address, and which comes first.
func (p binding) observe() (snapshot, error) {
	prefixes, err := interfacePrefixes(p.device)
	floating := slices.Index(prefixes, netip.PrefixFrom(p.addr, p.addr.BitLen()))
	own := slices.IndexFunc(prefixes, func(o netip.Prefix) bool { return !o.IsSingleIP() && o.Contains(p.addr) })
	return snapshot{has: floating >= 0, hasOwn: own >= 0, ahead: p.addr.Is4() && floating >= 0 && floating < own}, err
}
