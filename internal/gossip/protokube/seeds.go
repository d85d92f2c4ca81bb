package protokube

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/gossip/netaddr"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// meshCloudTimeout is how long a mesh waits for the cloud if the hosts file has seeds. followControlPlane waits longer,
// and passes on the answer.
const meshCloudTimeout = 5 * time.Second

// meshSeeds returns possible peers. If the hosts file has some, a timeout keeps a hung cloud API from delaying them.
func (c Config) meshSeeds(ctx context.Context) ([]netip.AddrPort, error) {
	if c.instances == nil || len(c.hostsFileSeeds()) == 0 {
		return c.querySeeds(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, meshCloudTimeout)
	defer cancel()
	return c.querySeeds(ctx)
}

// querySeeds returns the current addresses of possible peers of the primary mesh.
//
// Up to kOps 1.35, protokube seeds from all instances (v1.35.2:protokube/pkg/protokube/aws_volume.go:140), and in 1.36
// from the control plane (v1.36.2:protokube/pkg/gossip/aws/seeds.go:52), on every cloud. Here a control-plane node of
// 1.36 seeds from all instances too: if it has replaced the only one, workers that run protokube would not look for it
// for up to an hour (v1.35.2:protokube/pkg/gossip/mesh/gossip.go:153).
func (c Config) querySeeds(ctx context.Context) ([]netip.AddrPort, error) {
	all, err := c.controlPlaneSeeds(ctx)
	if c.instances == nil || !c.seedsFromWorkers() {
		return all, err
	}
	workers, workersErr := c.instances.workers.get(ctx)
	if workersErr != nil { // followControlPlane tries again
		workers, _ = c.instances.workers.last()
	}
	if len(workers) == 0 {
		return all, err
	}
	return append(all, withZeroPort(workers)...), nil
}

// seedsFromWorkers reports whether workers are among the seeds from the cloud.
func (c Config) seedsFromWorkers() bool {
	controlPlane, _ := c.instances.controlPlane.last()
	return c.allGossip || slices.ContainsFunc(controlPlane, c.ownAddrs().has)
}

// controlPlaneSeeds returns the seeds that were given, or else the control plane.
func (c Config) controlPlaneSeeds(ctx context.Context) ([]netip.AddrPort, error) {
	if c.instances != nil {
		found, err := c.instances.controlPlane.get(ctx)
		if err == nil {
			return withZeroPort(found), nil
		}
		if inFile := c.hostsFileSeeds(); len(inFile) > 0 {
			last, _ := c.instances.controlPlane.last()
			all := slices.Concat(inFile, last)
			slices.SortFunc(all, netip.Addr.Compare)
			return withZeroPort(slices.Compact(all)), nil
		}
		return nil, err
	}
	if c.SeedsFile == "" {
		return slices.Clone(c.Seeds), nil
	}
	found, err := netaddr.ReadSeeds(c.SeedsFile)
	if err != nil {
		err = fmt.Errorf("--seeds-file: %w", err)
	}
	return slices.Concat(c.Seeds, found), err
}

func withZeroPort(addrs []netip.Addr) []netip.AddrPort {
	return lists.Map(addrs, func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, 0) })
}

// hostsFileSeeds returns the control plane's addresses from the hosts file. Those nodes gossip too, so they serve as
// seeds when the cloud API fails.
func (c Config) hostsFileSeeds() (all []netip.Addr) {
	content, err := os.ReadFile(c.HostsFile)
	if err != nil || len(c.Names) == 0 {
		return nil
	}
	return slices.DeleteFunc(hosts.Lookup(content, c.Names[0]), netip.Addr.IsLoopback)
}

// isOnlySeed reports whether this node is its own only seed, so that there is no peer whose state to wait for. It
// returns false where it would have to query the cloud.
func (c Config) isOnlySeed(ctx context.Context) bool {
	if c.instances != nil {
		return false
	}
	all, err := c.meshSeeds(ctx)
	own := c.ownAddrs()
	return err == nil && !slices.ContainsFunc(all, func(s netip.AddrPort) bool { return own.lacks(s.Addr()) })
}

type addrSet map[netip.Addr]bool

func (s addrSet) has(a netip.Addr) bool   { return s[a.Unmap().WithZone("")] }
func (s addrSet) lacks(a netip.Addr) bool { return !s.has(a) }

// ownAddrs returns this node's IP addresses: loopback, the listen address, published ones and those of its interfaces.
func (c Config) ownAddrs() addrSet {
	own := addrSet{c.Primary.Listen.Addr(): true, netip.AddrFrom4([4]byte{127, 0, 0, 1}): true, netip.IPv6Loopback(): true}
	for _, p := range c.Publish {
		own[p.Addr.Addr()] = true
	}
	assigned, _ := net.InterfaceAddrs() // if they cannot be listed, the addresses above have to do
	for _, a := range assigned {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own[p.Addr()] = true
		}
	}
	return own
}
