package probe

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// Resolver looks up names, as [net.Resolver] does.
type Resolver interface {
	LookupCNAME(ctx context.Context, host string) (string, error)
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// lookupTimeout bounds the lookups of one [LeadsTo].
const lookupTimeout = 5 * time.Second

// LeadsTo reports whether a host is the DNS name of a load balancer, a CNAME of that, or has one of its addresses, as an alias record
// has. The resolver may be nil.
func LeadsTo(ctx context.Context, r Resolver, host, balancer string) cloud.Answer {
	is := func(name string) bool {
		return strings.EqualFold(strings.TrimPrefix(strings.TrimSuffix(name, "."), "dualstack."), balancer)
	}
	switch _, err := netip.ParseAddr(host); {
	case host == "", balancer == "", err == nil: // the addresses of a load balancer change, so nobody keeps one
		return cloud.No
	case is(host):
		return cloud.Yes
	case r == nil:
		return cloud.Unknown
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if canonical, err := r.LookupCNAME(ctx, host); err == nil && is(canonical) {
		return cloud.Yes
	}
	addrs, err := r.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return cloud.Unknown
	}
	switch own, err := r.LookupNetIP(ctx, "ip", balancer); {
	case err != nil:
		return cloud.Unknown
	case slices.ContainsFunc(addrs, func(a netip.Addr) bool { return slices.Contains(own, a) }):
		return cloud.Yes
	}
	return cloud.No
}
