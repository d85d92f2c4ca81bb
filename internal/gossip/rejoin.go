package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/timing"
)

const (
	isolatedAfter  = time.Minute      // without a connected peer, until Maintain searches for others
	linkInterval   = 5 * time.Second  // between two checks of the connection
	rejoinInterval = 15 * time.Second // between two attempts to find a peer again
)

var errIsolated = errors.New("no peer is connected")

// stayJoined runs maintain on a leaf of one mesh until ctx ends. The seed peers may all be replaced, so after
// isolatedAfter without a peer it reports that and rejoins through the peers that h.ListPeers then returns.
func stayJoined(ctx context.Context, side Connector, h MaintainOptions, report func(Event), maintain func(context.Context, Connector, Leaf) error) error {
	for first := true; ; first = false {
		joined := false
		err := withLeaves(ctx, []Connector{side}, h.Timeout, func(ctx context.Context, leaves []Leaf) error {
			joined = true
			if !first {
				report(Event{Kind: LinkRestored, Note: "through " + joinAddrs(side.Seeds)})
			}
			return maintain(ctx, side, leaves[0])
		})
		switch {
		case errors.Is(err, errIsolated):
			report(Event{Kind: LinkLost, Note: fmt.Sprintf("no peer has responded for %s, so the record is not being maintained; searching for peers", humanize.Duration(isolatedAfter))})
		case first || joined || ctx.Err() != nil:
			return err
		default:
			if timing.Sleep(ctx, rejoinInterval) != nil {
				return ctx.Err()
			}
		}
		if h.ListPeers == nil {
			continue
		}
		connectors, err := h.ListPeers(ctx)
		if i := slices.IndexFunc(connectors, func(s Connector) bool { return s.Mesh == side.Mesh }); err == nil && i >= 0 {
			side = connectors[i]
		} else if err != nil && ctx.Err() == nil {
			report(Event{Kind: LinkLost, Note: "list the peers: " + err.Error()})
		}
	}
}

// watchLink returns errIsolated once a leaf has had no connected peer for isolatedAfter.
func watchLink(ctx context.Context, leaf Leaf) error {
	ticker := time.NewTicker(linkInterval)
	defer ticker.Stop()
	for heard := time.Now(); time.Since(heard) < isolatedAfter; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
		if hasConnectedPeer(leaf.Peers()) {
			heard = time.Now()
		}
	}
	return errIsolated
}
