package weave

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/weave/mesh"
	"github.com/muster-dev/muster/internal/gossip/weave/wire"
	"github.com/muster-dev/muster/internal/node/notify"
)

// Peer is a peer as seen by this one.
type Peer = mesh.Peer

// RecordSource describes how a record reached this peer.
type RecordSource = mesh.RecordSource

// Errors of Read that callers may want to tell apart.
var (
	ErrVersion   = wire.ErrVersion   // speaks another version of the protocol
	ErrPlaintext = wire.ErrPlaintext // does not encrypt
	ErrSecret    = wire.ErrSecret    // uses another secret
	ErrCollision = mesh.ErrCollision // has the node name we gave
)

// Publish writes value at key, with a version that exceeds the current one. It returns before the value is sent: see
// Flush. An equal value changes nothing, unless peers are known to have another. A value written before the mesh's
// state was received, and overridden by that state, is written again. Publish fails if the record exceeds the bounds of
// package legacy, or with legacy.ErrMaxVersion.
func (n *Node) Publish(key, value string) error {
	return n.changeMesh("publish to the mesh", func(now time.Time) error { return n.mesh.Put(now, key, value) })
}

// Renew writes the record at key again, with a greater version, for peers that keep another value of the present one.
func (n *Node) Renew(key string) error {
	return n.changeMesh("republish to the mesh", func(now time.Time) error { return n.mesh.Renew(now, key) })
}

// Delete writes a tombstone at key.
func (n *Node) Delete(key string) error {
	return n.changeMesh("withdraw from the mesh", func(now time.Time) error { return n.mesh.Delete(now, key) })
}

// changeMesh applies a write to the mesh. Its error begins with action.
func (n *Node) changeMesh(action string, write func(now time.Time) error) (err error) {
	n.withMesh(func(now time.Time) { err = write(now) })
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}
	return nil
}

// Flush waits until the last write has been written to the socket of every connection, or until ctx ends. There must
// be at least one connection.
func (n *Node) Flush(ctx context.Context) error {
	if err := n.flushed.Wait(ctx, &n.mu, n.isFlushed); err != nil {
		return fmt.Errorf("send pending writes to the mesh: %w", err)
	}
	return nil
}

// State returns the whole state, tombstones included, ordered by key. Apply a legacy.Policy before using it.
func (n *Node) State() []legacy.Entry {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mesh.Entries()
}

// Get returns the record at key, which may be a tombstone.
func (n *Node) Get(key string) (legacy.Record, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mesh.Get(key)
}

// RecordSource returns where the record at key came from.
func (n *Node) RecordSource(key string) (RecordSource, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mesh.RecordSource(key)
}

// Ties returns records for which peers have different values with one version.
func (n *Node) Ties() []legacy.Tie {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mesh.Ties()
}

// Changed returns a channel that is closed at the next change of the state. Get the channel before the state, and no
// change is missed.
func (n *Node) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

// Synced returns a channel that is closed once the full state of another peer has been received. In a mesh of one
// that never happens.
func (n *Node) Synced() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.synced
}

// Peers returns all known peers, including this one, ordered by name.
func (n *Node) Peers() []Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mesh.Peers()
}

// Members returns the names of the other peers that are within reach.
func (n *Node) Members() (names []string) {
	for _, p := range n.Peers() {
		if p.Reachable && !p.Self {
			names = append(names, p.NickName)
		}
	}
	return names
}

// Reaches reports whether a peer within reach is at an address that matches.
func (n *Node) Reaches(match func(netip.Addr) bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mesh.Reaches(match)
}

// Reseed makes the peer query its seeds now.
func (n *Node) Reseed() { notify.Send(n.reseed) }

// Addr waits until Run listens and returns the address. A leaf's is not valid.
func (n *Node) Addr(ctx context.Context) (netip.AddrPort, error) {
	select {
	case <-n.bound:
		return n.addr, nil
	case <-ctx.Done():
		return netip.AddrPort{}, ctx.Err()
	}
}
