package status

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// AddHostsOverrides adds a problem for each stale line above the hosts block. Services must be filled in.
func (r *Report) AddHostsOverrides(all []hosts.Override) {
	stale := slices.DeleteFunc(slices.Clone(all), r.mayServe)
	for _, o := range slices.CompactFunc(stale, func(a, b hosts.Override) bool { return a.Line == b.Line }) {
		r.Problems = append(r.Problems, fmt.Sprintf(
			"%s:%d resolves %s to %s, which is not a known working server; clients try it before the hosts block, so remove it from that line",
			o.Path, o.Line, o.Name, o.Addr))
	}
}

// mayServe reports whether a line has localhost, where a control-plane node or a proxy may serve, or a server of the named
// service that is not down. For an alias, any service counts.
func (r *Report) mayServe(o hosts.Override) bool {
	if o.Addr == netip.IPv6Loopback() || o.Addr == netip.AddrFrom4([4]byte{127, 0, 0, 1}) {
		return true
	}
	services := r.Services
	if i := slices.IndexFunc(services, func(s ServiceView) bool { return s.Name == o.Name }); i >= 0 {
		services = services[i : i+1]
	}
	down := false
	for _, s := range services {
		for _, server := range s.Known {
			if server.Addr.Addr() != o.Addr {
				continue
			}
			if server.Health != endpoint.Down {
				return true
			}
			down = true
		}
	}
	return o.InBlock && !down // the block also keeps adopted addresses that are down
}
