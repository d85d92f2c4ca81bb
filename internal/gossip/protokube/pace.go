package protokube

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// maxSlots bounds the seconds that a node waits for its slot. Control planes are seldom larger.
	maxSlots = 5
	// slotLength is how much of its second a node may use. The rest is for the write to arrive, and for clocks that differ.
	slotLength = 500 * time.Millisecond
	// slotRefreshInterval is how often a publishing node queries the seeds, and how long it waits for the answer.
	slotRefreshInterval = time.Minute
)

// A writePacer limits the publishers of all nodes to one write a second in total: a burst makes kOps's peers exit, and
// two values written in one second tie. Nodes may be disconnected, as during a secret rotation, so they derive time
// slots from what they share without communicating: the clock, and the seeds, which are the control plane. The zero
// value has every slot. Safe for concurrent use.
type writePacer struct {
	mu          sync.Mutex // guards what follows
	slot, slots int        // this node has the seconds with second%slots == slot
	last        int64      // the second of its last write
}

// assignSlot gives this node its time slot for gossip writes, by its position among the seeds. A node that is not a
// seed guesses a free slot from its address.
func (p *writePacer) assignSlot(own netip.Addr, seeds []netip.AddrPort) {
	var all []netip.Addr
	for _, s := range seeds {
		all = append(all, s.Addr())
	}
	slices.SortFunc(all, netip.Addr.Compare)
	all = slices.Compact(all)
	place, places := slices.Index(all, own), min(len(all), maxSlots)
	if place < 0 {
		place, places = int(own.As16()[15]), maxSlots
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slot, p.slots = place%places, places
}

// tryAcquire reports whether a write may happen now, and counts it.
func (p *writePacer) tryAcquire(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	second := now.Unix()
	ours := p.slots <= 1 || second%int64(p.slots) == int64(p.slot) && time.Duration(now.Nanosecond()) < slotLength
	if !ours || second == p.last {
		return false
	}
	p.last = second
	return true
}

// pacePublishers closes begin once this node knows its slot and the mesh's state, and then follows the seeds until ctx
// ends.
func (d *daemon) pacePublishers(ctx context.Context, begin chan<- struct{}) {
	recount := func() {
		ctx, cancel := context.WithTimeout(ctx, slotRefreshInterval)
		defer cancel()
		seeds, _ := d.cfg.controlPlaneSeeds(ctx) // the meshes report the error, and the known seeds have to do
		d.writes.assignSlot(d.publishers[0].publication.Addr.Addr(), seeds)
	}
	d.awaitSync(ctx)
	recount()
	close(begin)
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(slotRefreshInterval):
			recount()
		}
	}
}
