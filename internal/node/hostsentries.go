package node

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// A hostsBlock computes the hosts file's entries from the view. The hosts file writer calls it from one goroutine.
type hostsBlock struct {
	view     *discovery.View
	cache    *endpointCache
	adopted  <-chan struct{}          // until it is closed, kOps owns the block
	settled  <-chan struct{}          // until it is closed, the previous process's block is kept
	path     string                   // of the file
	services []hostsService           // in the order of the file
	last     map[string][]hosts.Entry // by service: the block's current entries
}

type hostsService struct {
	service string
	names   []string // fully qualified
	adopts  bool     // whether it takes over the addresses that kOps wrote
}

// entries returns a hosts file entry with the service's names for each IP address in set, in order and each once: two
// ports of one machine are one line.
func (s hostsService) entries(set endpoint.Set) []hosts.Entry {
	var entries []hosts.Entry
	seen := make(map[netip.Addr]bool)
	for _, a := range set.Addrs() {
		if !seen[a.Addr()] {
			seen[a.Addr()] = true
			entries = append(entries, hosts.Entry{Addr: a.Addr(), Names: s.names})
		}
	}
	return entries
}

// desiredEntries returns the entries of the block, and a channel that is closed when they may have changed. A service
// with no reachable server keeps its lines, since the cause is more likely on this node. Lines that an operator has
// written instead then stay too: they may have the API's new address.
func (b *hostsBlock) desiredEntries() ([]hosts.Entry, <-chan struct{}) {
	for _, wait := range []<-chan struct{}{b.adopted, b.settled} {
		select {
		case <-wait:
		default:
			return nil, wait
		}
	}
	sets, _, changed := b.view.Snapshot()
	var entries []hosts.Entry
	for _, s := range b.services {
		set, ok := sets[s.service]
		if ok && (!set.Isolated() || b.last[s.service] == nil) {
			b.last[s.service] = b.withAdopted(s, b.orderedEntries(s, set))
		}
		if ok && set.Isolated() {
			if manual := b.manualEntries(s); manual != nil {
				entries = append(entries, manual...)
				continue
			}
		}
		entries = append(entries, b.last[s.service]...)
	}
	return entries, changed
}

// withAdopted appends the addresses taken over from kOps's hosts block that entries lacks, even those that are down: if
// the daemon dies, nothing would put them back, and the node would have fewer addresses than kOps gave it.
func (b *hostsBlock) withAdopted(s hostsService, entries []hosts.Entry) []hosts.Entry {
	if !s.adopts {
		return entries
	}
	adopted, _ := b.cache.adopt(s.service, nil) // nothing new, so nothing to save
	for _, a := range adopted {
		if !slices.ContainsFunc(entries, func(e hosts.Entry) bool { return e.Addr == a.Addr() }) {
			entries = append(entries, hosts.Entry{Addr: a.Addr(), Names: s.names})
		}
	}
	return entries
}

// manualEntries returns a service's lines in the file if another writer has added an address to them; nil otherwise.
func (b *hostsBlock) manualEntries(s hostsService) (entries []hosts.Entry) {
	content, err := os.ReadFile(b.path)
	if err != nil {
		return nil // the hosts file writer logs the error
	}
	news := false
	for _, addr := range addrsInHostsBlock(content, s.names...) {
		entries = append(entries, hosts.Entry{Addr: addr, Names: s.names})
		news = news || !slices.ContainsFunc(b.last[s.service], func(e hosts.Entry) bool { return e.Addr == addr })
	}
	if !news {
		return nil
	}
	return entries
}

// orderedEntries returns a service's hosts entries in the order of set. While its addresses are only remembered and
// none has answered, the hosts file's order is kept: the boothook or an earlier run put a working address first.
func (b *hostsBlock) orderedEntries(s hostsService, set endpoint.Set) []hosts.Entry {
	entries, endpoints := s.entries(set), set.Endpoints()
	if slices.ContainsFunc(endpoints, func(e endpoint.Endpoint) bool { return discovery.HasPassedCheck(e) || e.Live() || e.IsBalancer() }) {
		return entries
	}
	content, err := os.ReadFile(b.path)
	if err != nil {
		return entries // the hosts file writer logs the error
	}
	inFile := addrsInHostsBlock(content, s.names...)
	rank := func(entry hosts.Entry) int {
		position := slices.Index(inFile, entry.Addr)
		if position < 0 {
			position = len(inFile)
		}
		if slices.ContainsFunc(endpoints, func(e endpoint.Endpoint) bool { return e.Addr.Addr() == entry.Addr && e.Health == endpoint.Down }) {
			position += len(inFile) + 1 // after all that are not checked yet
		}
		return position
	}
	slices.SortStableFunc(entries, func(x, y hosts.Entry) int { return rank(x) - rank(y) })
	return entries
}

// initialCheckTimeout is how long an existing block stays unchanged while the servers are checked for the first time.
// It is longer than it takes to detect a silent server.
const initialCheckTimeout = 3 * time.Second

// awaitInitialChecks waits until the health of every server is known. Otherwise a restarted daemon would write servers
// that its predecessor knew to be dead into the block, perhaps in first place.
func (n *Node) awaitInitialChecks(ctx context.Context) error {
	defer close(n.settled)
	if !n.inHostsBlock() {
		return nil // any address is better than none
	}
	late := time.NewTimer(initialCheckTimeout)
	defer late.Stop()
	for {
		_, _, changed := n.view.Snapshot()
		if n.isHealthOfAllServersKnown() {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-late.C:
			return nil
		case <-changed:
		}
	}
}

// inHostsBlock reports whether the block has an address for every service already.
func (n *Node) inHostsBlock() bool {
	content, err := os.ReadFile(n.cfg.Hosts.Path)
	if err != nil {
		return false // the hosts file writer logs the error
	}
	entries := hosts.BlockEntries(content)
	return !slices.ContainsFunc(n.cfg.Services, func(s config.Service) bool {
		name := n.cfg.FullName(s.Name)
		return !slices.ContainsFunc(entries, func(e hosts.Entry) bool { return slices.Contains(e.Names, name) })
	})
}

func (n *Node) isHealthOfAllServersKnown() bool {
	for _, s := range n.cfg.Services {
		known := n.view.AllEndpoints(s.Name)
		if len(known) == 0 || slices.ContainsFunc(known, func(e endpoint.Endpoint) bool { return e.Health == endpoint.Unknown }) {
			return false
		}
	}
	return true
}
