package kopsmemberlist

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/wire"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/notify"
)

// Status is the status of a member. A Node only uses Alive and Dead: upstream does not tell why a member is gone, and
// suspects may still refute.
type Status = wire.Status

// The statuses.
const (
	Alive = wire.Alive
	Dead  = wire.Dead
)

// Peer is a member as seen by this one.
type Peer struct {
	Name   string
	Addr   netip.AddrPort
	Status Status // Alive, or Dead for members that left or failed in the last six hours
	Self   bool
}

// Stats counts what has happened since the start.
type Stats struct {
	Members   int    // alive now, including this one
	Messages  uint64 // messages received after changes
	Malformed uint64 // messages and full states that could not be used
	Unsent    uint64 // failed sends of our state after a change
}

// Publish writes value at key, with a version that exceeds the current one. It returns before the value is sent: see
// Flush. An equal value changes nothing, unless members are known to have another. A value written before the mesh's
// state was received, and overridden by that state, is written again. Publish fails if the record exceeds the bounds of
// package legacy, or with legacy.ErrMaxVersion.
func (n *Node) Publish(key, value string) error {
	if err := n.write(key, legacy.Record{Value: value}); err != nil {
		return fmt.Errorf("publish to the memberlist mesh: %w", err)
	}
	return nil
}

// Delete writes a tombstone at key.
func (n *Node) Delete(key string) error {
	if err := n.write(key, legacy.Record{Tombstone: true}); err != nil {
		return fmt.Errorf("withdraw from the memberlist mesh: %w", err)
	}
	return nil
}

// Flush waits until the last write was sent to every member, or the send failed, or until ctx ends. There must be at
// least one other member.
func (n *Node) Flush(ctx context.Context) error {
	if err := n.flushed.Wait(ctx, &n.mu, n.isFlushed); err != nil {
		return fmt.Errorf("send pending writes to the memberlist mesh: %w", err)
	}
	return nil
}

// State returns the whole state, tombstones included, ordered by key. Apply a legacy.Policy before using it.
func (n *Node) State() []legacy.Entry {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shared.state.Entries()
}

// Get returns the record at key, which may be a tombstone.
func (n *Node) Get(key string) (legacy.Record, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shared.state.Get(key)
}

// Ties returns records for which members have different values with one version.
func (n *Node) Ties() []legacy.Tie {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shared.tiesSortedByKey()
}

// Changed returns a channel that is closed at the next change of the state. Get the channel before the state, and no
// change is missed.
func (n *Node) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

// Synced returns a channel that is closed once the full state of another member has been received. In a mesh of one
// member that never happens.
func (n *Node) Synced() <-chan struct{} { return n.synced }

// Peers returns all known members ordered by name, including this one once Run has begun.
func (n *Node) Peers() []Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	peers := make([]Peer, 0, len(n.members))
	for name, m := range n.members {
		p := Peer{Name: name, Addr: m.addr, Self: name == n.cfg.NodeName}
		if m.gone {
			p.Status = Dead
		}
		peers = append(peers, p)
	}
	slices.SortFunc(peers, func(a, b Peer) int { return cmp.Compare(a.Name, b.Name) })
	return peers
}

// Members returns the addresses of the other members that are alive: their names are new at each start.
func (n *Node) Members() (addrs []string) {
	for _, p := range n.Peers() {
		if p.Status == Alive && !p.Self {
			addrs = append(addrs, p.Addr.String())
		}
	}
	return addrs
}

// Reaches reports whether another member that is alive is at an address that matches.
func (n *Node) Reaches(match func(netip.Addr) bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, m := range n.members {
		if !m.gone && name != n.cfg.NodeName && match(m.addr.Addr()) {
			return true
		}
	}
	return false
}

// Reseed makes the member query its seeds now, and join those that are not members.
func (n *Node) Reseed() { notify.Send(n.reseed) }

// Stats returns what has happened since the start.
func (n *Node) Stats() Stats {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.shared.stats
	s.Members = int(n.alive.Load())
	return s
}

// Addr waits until Run listens, and returns this member's address.
func (n *Node) Addr(ctx context.Context) (netip.AddrPort, error) {
	select {
	case <-n.bound:
		return n.addr, nil
	case <-ctx.Done():
		return netip.AddrPort{}, ctx.Err()
	}
}
