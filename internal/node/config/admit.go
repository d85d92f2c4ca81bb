package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/node/endpoint"
)

// An AddressFilter rejects addresses that cannot be those of servers, so that one node's mistake does not spread:
// 0.0.0.0 or 127.0.0.1, once published, would make every reader connect to itself.
type AddressFilter struct {
	balancers []netip.AddrPort // this node's own
	// oneMachine means that the nodes share a machine, and so its loopback, as in a local trial.
	OneMachine bool
}

// NewAddressFilter returns a filter of addresses that cannot be a server's, such as 0.0.0.0 or the node's own balancer.
func NewAddressFilter(c Config) AddressFilter {
	a := AddressFilter{OneMachine: c.onOneMachine()}
	for _, s := range c.Services {
		if s.Balance.IsValid() {
			a.balancers = append(a.balancers, s.Balance.AddrPort)
		}
	}
	return a
}

// onOneMachine reports whether other nodes, or where there are none the servers, are
// configured with loopback addresses alone.
func (c Config) onOneMachine() bool {
	var others, servers []netip.AddrPort
	if c.Mesh != nil {
		others = append(others, c.Mesh.Listen.AddrPort)
	}
	if d := c.Discovery; d != nil {
		others = append(append(others, d.Listen.AddrPort), d.Servers...)
	}
	for _, s := range c.Services {
		servers = slices.Concat(servers, s.Addresses, s.LoadBalancer, []netip.AddrPort{s.Publish.AddrPort})
	}
	for _, all := range [][]netip.AddrPort{others, servers} {
		all = slices.DeleteFunc(all, func(a netip.AddrPort) bool { return !a.IsValid() })
		if len(all) > 0 {
			return !slices.ContainsFunc(all, func(a netip.AddrPort) bool { return !a.Addr().Unmap().IsLoopback() })
		}
	}
	return false
}

// rejectionReason returns why addr cannot be a server's; empty if it can. configured means that the address is from
// this node's own configuration, where loopback is allowed.
func (a AddressFilter) rejectionReason(addr netip.AddrPort, configured bool) string {
	ip := addr.Addr().Unmap()
	switch {
	case !IsUnicastAddrPort(addr):
		return "not a unicast address and port"
	case slices.ContainsFunc(a.balancers, func(b netip.AddrPort) bool { return addrsConflict(addr, b) }):
		return "this node's own local balancer"
	case ip.IsLoopback() && !configured && !a.OneMachine:
		return "a loopback address of another machine"
	}
	return ""
}

// IsUnicastAddrPort reports whether addr is a unicast address with a port and without a zone.
func IsUnicastAddrPort(addr netip.AddrPort) bool {
	ip := addr.Addr().Unmap()
	return addr.IsValid() && addr.Port() != 0 && ip.Zone() == "" && !ip.IsUnspecified() && !ip.IsMulticast() && ip != netip.AddrFrom4([4]byte{255, 255, 255, 255})
}

// Filter returns the addresses from src that can be those of servers, and a description of the rejected ones.
func (a AddressFilter) Filter(src endpoint.Source, addrs []netip.AddrPort) (good []netip.AddrPort, rejected string) {
	configured := src == endpoint.Boot || src == endpoint.Balancer || src == endpoint.Self
	var bad []string
	for _, addr := range addrs {
		if why := a.rejectionReason(addr, configured); why != "" {
			bad = append(bad, fmt.Sprintf("%s (%s)", addr, why))
			continue
		}
		good = append(good, addr)
	}
	return good, strings.Join(bad, ", ")
}

// validatePublish checks that other nodes could reach the address that s advertises. at is the prefix of the errors.
func (c Config) validatePublish(at string, s Service) (errs []error) {
	p := s.Publish
	if !p.IsValid() {
		return nil
	}
	own := "use the address at which other nodes reach this node's server"
	if !IsUnicastAddrPort(p.AddrPort) {
		errs = append(errs, fmt.Errorf("%s: publish %s: not a unicast address and port; %s", at, p, own))
	}
	if !p.Addr().Unmap().IsLoopback() || c.onOneMachine() {
		return errs
	}
	if c.Mesh != nil || c.Discovery != nil && c.Discovery.Listen.IsValid() {
		errs = append(errs, fmt.Errorf("%s: publish %s: other nodes would connect to their own loopback; %s", at, p, own))
	}
	return errs
}
