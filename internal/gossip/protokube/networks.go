package protokube

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// defaultNetworks returns the networks in which believed addresses lie if nobody names them: private ones, and that of this machine,
// given as its addresses there.
func defaultNetworks(own []netip.Prefix) []netip.Prefix {
	private := Config{Networks: legacy.PrivateNetworks()}
	all := slices.Clone(private.Networks)
	for _, p := range own {
		// Some clouds give a machine a network for itself alone, which says nothing of the others'.
		if !private.allows(p.Addr()) && !p.IsSingleIP() {
			all = append(all, p.Masked())
		}
	}
	return all
}

// seedsTimeout bounds the question for seeds that comes before the start.
const seedsTimeout = 10 * time.Second

// checkNetworks returns an error if neither this machine nor any seed lies in the networks: then no record could be believed. The
// machine alone does not tell. On Hetzner its default route has a public address, and the cluster's network is on another interface.
func (c Config) checkNetworks(ctx context.Context, own []netip.Prefix) error {
	var here []netip.Addr
	for _, p := range own {
		here = append(here, p.Addr())
	}
	if a := c.Primary.Listen.Addr(); a.IsGlobalUnicast() {
		here = append(here, a)
	}
	if len(here) == 0 || slices.ContainsFunc(here, c.allows) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, seedsTimeout)
	defer cancel()
	// A cloud that is silent now must not keep the addresses that were believed last from the hosts file. The status tells of it.
	if seeds, err := c.controlPlaneSeeds(ctx); err != nil || slices.ContainsFunc(seeds, func(s netip.AddrPort) bool { return c.allows(s.Addr()) }) {
		return nil
	}
	return fmt.Errorf("neither this node's address %s nor any seed's is private, so all of the cluster's records would be rejected; pass --networks, such as the networkCIDR of the cluster spec", here[0])
}
