package gossip

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// Leaf is a long-lived connection to a mesh: it receives changes, and reconnects when it is cut off. It is safe for
// concurrent use.
type Leaf interface {
	// Run keeps the connection up until ctx ends. It is called once.
	Run(ctx context.Context) error
	// Synced is closed once the full state of a peer has been received.
	Synced() <-chan struct{}
	// Changed returns a channel that is closed at the next change of State; call it before State.
	Changed() <-chan struct{}
	State() []legacy.Entry
	Peers() []Peer
	// Source describes the peer that wrote the record at key or sent it to us first; empty if unknown.
	Source(key string) string

	// A write has a greater version than the current record, and has been sent to at least one peer when the call returns.
	Put(ctx context.Context, key, value string) error
	Delete(ctx context.Context, key string) error
	// Renew writes the record at key again, for peers that keep another value of its version.
	Renew(ctx context.Context, key string) error
}

// Connector describes how to connect to one mesh of a cluster.
type Connector struct {
	Mesh Mesh
	// Seeds are the peers to connect through. At least one is required.
	Seeds  []netip.AddrPort
	Reader Reader
	// NewLeaf returns a leaf that has not run yet.
	NewLeaf func(at []netip.AddrPort) (Leaf, error)
}

// targets returns the seed peers, each with its mesh and reader, for ReadAll.
func (s Connector) targets() []Target {
	return lists.Map(s.Seeds, func(a netip.AddrPort) Target { return Target{s.Mesh, a, s.Reader} })
}

// Observe reads the seeds of all connectors, each for at most the given time, and returns their views and the peers
// that failed. It returns an error unless at least one peer of each mesh answers.
func Observe(ctx context.Context, connectors []Connector, each time.Duration) ([]View, []Failure, error) {
	var all []View
	var silent []Failure
	for _, s := range connectors {
		views, failed := ReadAll(ctx, s.targets(), each)
		if err := ctx.Err(); err != nil {
			return nil, nil, err
		}
		if len(views) == 0 {
			return nil, failed, failed[0].Err
		}
		all, silent = append(all, views...), append(silent, failed...)
	}
	return all, silent, nil
}

// withLeaves runs a leaf for each connector while f runs, and returns when all have ended. f is called once every leaf
// has its mesh's state; a leaf that has not synced within the given time is an error.
func withLeaves(ctx context.Context, connectors []Connector, within time.Duration, f func(context.Context, []Leaf) error) error {
	group, running := errgroup.WithContext(ctx)
	running, stop := context.WithCancel(running)
	defer stop()
	leaves := make([]Leaf, len(connectors))
	for i, s := range connectors {
		leaf, err := s.NewLeaf(s.Seeds)
		if err != nil {
			stop()
			return fmt.Errorf("join %s: %w", s.Mesh, err)
		}
		leaves[i] = leaf
	}
	for _, leaf := range leaves {
		group.Go(func() error { return leaf.Run(running) })
	}
	group.Go(func() error {
		defer stop()
		if err := awaitSync(running, connectors, leaves, within); err != nil {
			return err
		}
		return f(running, leaves)
	})
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// awaitSync waits until each mesh connection (leaf) has received a peer's full state, and fails after within.
func awaitSync(ctx context.Context, connectors []Connector, leaves []Leaf, within time.Duration) error {
	timer := time.NewTimer(within)
	defer timer.Stop()
	for i, leaf := range leaves {
		select {
		case <-leaf.Synced():
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return fmt.Errorf("join %s at %s: no records received within %s; check the address with muster gossip inspect", connectors[i].Mesh, joinAddrs(connectors[i].Seeds), humanize.Duration(within))
		}
	}
	return nil
}

func joinAddrs(addrs []netip.AddrPort) (commaSeparated string) {
	return lists.Join(addrs, netip.AddrPort.String)
}
