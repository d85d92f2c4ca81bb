package netaddr

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Uplink returns the addresses of the interface with the default route, with their networks: of IPv4's first, then of IPv6's. Loopback and
// link-local addresses are left out. There may be none, as on systems other than Linux.
func Uplink() ([]netip.Prefix, error) {
	v4, err4 := os.ReadFile("/proc/net/route")
	v6, err6 := os.ReadFile("/proc/net/ipv6_route")
	if err4 != nil && err6 != nil {
		return nil, fmt.Errorf("find the default route: %w", err4)
	}
	var all []netip.Prefix
	for _, name := range defaultRouteInterfaces(string(v4), string(v6)) {
		i, err := net.InterfaceByName(name)
		if err != nil {
			return nil, fmt.Errorf("interface of the default route: %w", err)
		}
		addrs, err := i.Addrs()
		if err != nil {
			return nil, fmt.Errorf("addresses of %s: %w", name, err)
		}
		all = append(all, globalUnicastPrefixes(addrs)...)
	}
	return all, nil
}

func globalUnicastPrefixes(addrs []net.Addr) (all []netip.Prefix) {
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			all = append(all, p)
		}
	}
	return all
}

// defaultRouteInterfaces returns the interfaces of the default routes in the kernel's tables, IPv4's before IPv6's, each once. The route of the least
// metric counts.
func defaultRouteInterfaces(v4, v6 string) (names []string) {
	// Iface Destination Gateway Flags RefCnt Use Metric Mask ...; see proc(5) and net/ipv4/fib_trie.c.
	four := lowestMetricInterface(v4, 10, func(f []string) (name, metric string, ok bool) {
		return f[0], f[6], len(f) > 7 && f[1] == "00000000" && f[7] == "00000000"
	})
	// destination, its length, source, its length, next hop, metric, reference count, use, flags, interface; see net/ipv6/route.c.
	six := lowestMetricInterface(v6, 16, func(f []string) (name, metric string, ok bool) {
		return f[len(f)-1], f[5], f[0] == strings.Repeat("0", 32) && f[1] == "00"
	})
	for _, name := range []string{four, six} {
		if name != "" && name != "lo" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// lowestMetricInterface returns the interface of the default route with the lowest metric. base is the number base of
// the table's metrics.
func lowestMetricInterface(table string, base int, read func(fields []string) (name, metric string, ok bool)) (found string) {
	least := uint64(0)
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 8 {
			continue
		}
		name, text, ok := read(fields)
		metric, err := strconv.ParseUint(text, base, 64)
		// The kernel ends its IPv6 table with a default route to nowhere, on lo.
		if ok && err == nil && name != "lo" && (found == "" || metric < least) {
			found, least = name, metric
		}
	}
	return found
}
