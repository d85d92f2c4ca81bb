package node

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/timing"
)

// adoptInterval is how often the hosts file is polled for addresses to adopt: kOps writes it once, while the node
// boots.
const adoptInterval = time.Second

// adopt takes over the addresses that kOps wrote into the hosts block, for the services with an AdoptPort. The node
// came up with them, so a wrong address in the configuration cannot displace one that works. The daemon writes the
// block only afterward.
func (n *Node) adopt(ctx context.Context) error {
	tick := time.NewTicker(adoptInterval)
	defer tick.Stop()
	for !n.adoptFromHostsFile() {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
	close(n.adopted)
	return nil
}

// adoptFromHostsFile reads the hosts file once and reports whether every service with an AdoptPort has addresses, from
// the file or from saved state.
func (n *Node) adoptFromHostsFile() bool {
	var content []byte
	done := true
	for _, s := range n.cfg.Services {
		if s.AdoptPort == 0 {
			continue
		}
		if content == nil {
			var err error
			if content, err = os.ReadFile(n.cfg.Hosts.Path); err != nil {
				n.log.Warn("cannot read addresses to adopt from the hosts file", "err", err)
			}
		}
		all, err := n.cache.adopt(s.Name, adoptableAddrs(content, n.cfg.FullName(s.Name), s.AdoptPort))
		if err != nil {
			n.log.Error("cannot save adopted addresses", "service", s.Name, "err", err)
		}
		if len(all) == 0 {
			done = false
			continue
		}
		n.view.SetAddresses(s.Name, endpoint.Boot, lists.Union(s.Addresses, all))
	}
	return done
}

// adoptableAddrs returns the addresses of a name in the block of a hosts file, without
// those of the machine itself.
func adoptableAddrs(content []byte, name string, port uint16) (addrs []netip.AddrPort) {
	for _, addr := range addrsInHostsBlock(content, name) {
		addrs = append(addrs, netip.AddrPortFrom(addr, port))
	}
	return addrs
}

// addrsInHostsBlock returns the addresses that the block of a hosts file has for any of names,
// without those that no other machine can have.
func addrsInHostsBlock(content []byte, names ...string) (addrs []netip.Addr) {
	for _, e := range hosts.BlockEntries(content) {
		named := slices.ContainsFunc(e.Names, func(n string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(n, name) })
		})
		if named && !e.Addr.IsLoopback() && config.IsUnicastAddrPort(netip.AddrPortFrom(e.Addr, 1)) && !slices.Contains(addrs, e.Addr) {
			addrs = append(addrs, e.Addr)
		}
	}
	return addrs
}

// A hostsFallback tries the addresses that an operator writes into the hosts block while no known server is up: the
// only way to reach a node that has lost all other sources. A server with a valid certificate is kept, across restarts
// too.
type hostsFallback struct {
	service config.Service
	names   []string // fully qualified
	path    string   // of the hosts file
	view    *discovery.View
	cache   *endpointCache
	log     *slog.Logger
	verify  verifyFunc
}

// run periodically tries new addresses from the hosts file while no known server is up, until ctx ends.
func (h *hostsFallback) run(ctx context.Context) error {
	for range timing.Ticks(ctx, adoptInterval) {
		if h.view.AnyUp(h.service.Name) {
			continue
		}
		if err := h.tryNewAddresses(ctx); err != nil {
			return err
		}
	}

	return nil
}

// tryNewAddresses verifies the addresses in the hosts block that are not known yet, at each port that the service's
// servers use.
func (h *hostsFallback) tryNewAddresses(ctx context.Context) error {
	content, err := os.ReadFile(h.path)
	if err != nil {
		return nil // the hosts file writer logs the error
	}
	var ports []uint16
	var known, news []netip.AddrPort
	for _, e := range h.view.AllEndpoints(h.service.Name) {
		known = append(known, e.Addr)
		if !slices.Contains(ports, e.Addr.Port()) {
			ports = append(ports, e.Addr.Port())
		}
	}
	for _, addr := range addrsInHostsBlock(content, h.names...) {
		for _, port := range ports {
			if a := netip.AddrPortFrom(addr, port); !slices.Contains(known, a) && len(news) < maxCachedAddrs {
				news = append(news, a)
			}
		}
	}
	if len(news) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, srvTimeout)
	defer cancel()
	return h.verify(ctx, news, func(server netip.AddrPort) {
		h.log.Info("server found in the hosts file", "service", h.service.Name, "server", server.String())
		all, err := h.cache.adopt(h.service.Name, []netip.AddrPort{server})
		if err != nil {
			h.log.Error("cannot save adopted addresses", "service", h.service.Name, "err", err)
		}
		h.view.SetAddresses(h.service.Name, endpoint.Boot, lists.Union(h.service.Addresses, all))
	})
}
