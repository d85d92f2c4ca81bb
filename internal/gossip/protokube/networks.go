package protokube

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/lists"
)

// defaultNetworks returns the networks whose addresses are accepted without --networks: the private ones, and those of
// this machine.
func defaultNetworks(own []netip.Prefix) []netip.Prefix {
	private := Config{Networks: legacy.PrivateNetworks()}
	all := slices.Clone(private.Networks)
	for _, p := range own {
		// Some clouds give a machine a network for itself alone, which says nothing of the others'.
		if !private.inNetworks(p.Addr()) && !p.IsSingleIP() {
			all = append(all, p.Masked())
		}
	}
	return all
}

// seedsTimeout bounds the query for seeds before the start.
const seedsTimeout = 10 * time.Second

// checkNetworks returns an error if neither this machine nor any seed is in the networks, because then no record could
// be accepted. The machine's address alone is not enough: on Hetzner its default route has a public address, and the
// cluster's network is on another interface.
func (c Config) checkNetworks(ctx context.Context, own []netip.Prefix) error {
	here := lists.Map(own, netip.Prefix.Addr)
	if a := c.Primary.Listen.Addr(); a.IsGlobalUnicast() {
		here = append(here, a)
	}
	if len(here) == 0 || slices.ContainsFunc(here, c.inNetworks) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, seedsTimeout)
	defer cancel()
	// An unavailable cloud API must not keep the last accepted addresses out of the hosts file. The status reports the
	// failure.
	if seeds, err := c.controlPlaneSeeds(ctx); err != nil || slices.ContainsFunc(seeds, func(s netip.AddrPort) bool { return c.inNetworks(s.Addr()) }) {
		return nil
	}
	return fmt.Errorf("neither this node's address %s nor any seed's is private, so all of the cluster's records would be rejected; pass --networks, such as the networkCIDR of the cluster spec", here[0])
}
