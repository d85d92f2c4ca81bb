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

// A hostsBlock is what the view means for the hosts file. It belongs to the
// keeper of the file, which calls it from one goroutine.
type hostsBlock struct {
	view     *discovery.View
	memory   *memory
	adopted  <-chan struct{}          // until it is closed, the block is another's
	settled  <-chan struct{}          // until it is closed, the block of an earlier life is worth more
	path     string                   // of the file
	services []hostsService           // in the order of the file
	last     map[string][]hosts.Entry // by service: what the block says
}

type hostsService struct {
	service string
	names   []string // full
	adopts  bool     // whether it takes over the addresses that kOps wrote
}

// entries lists the set's addresses in order, each once: two ports of one
// machine are one line in a hosts file.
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

// want returns the entries of the block. A service of which this node can reach
// no server at all keeps its lines: the fault is more likely here. Then, what a person
// has written there instead stays as well, for they may know where the API is now.
func (b *hostsBlock) want() ([]hosts.Entry, <-chan struct{}) {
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
			b.last[s.service] = b.withAdopted(s, b.ordered(s, set))
		}
		if ok && set.Isolated() {
			if theirs := b.theirs(s); theirs != nil {
				entries = append(entries, theirs...)
				continue
			}
		}
		entries = append(entries, b.last[s.service]...)
	}
	return entries, changed
}

// withAdopted appends the adopted addresses that entries lacks. They stay in the file while they are down: if the daemon
// dies, nothing would put them back, and the node would have fewer addresses than kOps gave it.
func (b *hostsBlock) withAdopted(s hostsService, entries []hosts.Entry) []hosts.Entry {
	if !s.adopts {
		return entries
	}
	adopted, _ := b.memory.adopt(s.service, nil) // nothing new, so nothing to save
	for _, a := range adopted {
		if !slices.ContainsFunc(entries, func(e hosts.Entry) bool { return e.Addr == a.Addr() }) {
			entries = append(entries, hosts.Entry{Addr: a.Addr(), Names: s.names})
		}
	}
	return entries
}

// theirs returns a service's lines in the file as they are, if somebody has given it an
// address there that was not in the block before; nil otherwise.
func (b *hostsBlock) theirs(s hostsService) (entries []hosts.Entry) {
	content, err := os.ReadFile(b.path)
	if err != nil {
		return nil // the keeper says why
	}
	news := false
	for _, addr := range inBlock(content, s.names...) {
		entries = append(entries, hosts.Entry{Addr: addr, Names: s.names})
		news = news || !slices.ContainsFunc(b.last[s.service], func(e hosts.Entry) bool { return e.Addr == addr })
	}
	if !news {
		return nil
	}
	return entries
}

// ordered returns the entries of a set. While the node only remembers its addresses and none has answered, the file's order
// is better than the set's: the boothook or an earlier run put a working address first.
func (b *hostsBlock) ordered(s hostsService, set endpoint.Set) []hosts.Entry {
	entries, endpoints := s.entries(set), set.Endpoints()
	if slices.ContainsFunc(endpoints, func(e endpoint.Endpoint) bool { return discovery.Answers(e) || e.Live() || e.IsBalancer() }) {
		return entries
	}
	content, err := os.ReadFile(b.path)
	if err != nil {
		return entries // the keeper reports it
	}
	inFile := inBlock(content, s.names...)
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

// settleAtMost is how long a block that has the node's names stays as it is while the
// servers are checked for the first time: longer than it takes to find one dead that
// does not answer.
const settleAtMost = 3 * time.Second

// settle waits until it is known of each server whether it is up. A daemon that is
// started anew would otherwise put servers into the block of which its predecessor
// knew that they are dead, perhaps as the first.
func (n *Node) settle(ctx context.Context) error {
	defer close(n.settled)
	if !n.inHostsBlock() {
		return nil // any address is better than none
	}
	late := time.NewTimer(settleAtMost)
	defer late.Stop()
	for {
		_, _, changed := n.view.Snapshot()
		if n.allChecked() {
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
		return false // the keeper says why
	}
	entries := hosts.Parse(content).Entries
	return !slices.ContainsFunc(n.cfg.Services, func(s config.Service) bool {
		name := n.cfg.FullName(s.Name)
		return !slices.ContainsFunc(entries, func(e hosts.Entry) bool { return slices.Contains(e.Names, name) })
	})
}

func (n *Node) allChecked() bool {
	for _, s := range n.cfg.Services {
		known := n.view.Known(s.Name)
		if len(known) == 0 || slices.ContainsFunc(known, func(e endpoint.Endpoint) bool { return e.Health == endpoint.Unknown }) {
			return false
		}
	}
	return true
}
