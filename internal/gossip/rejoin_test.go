package gossip_test

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// onePeer is a leaf that is connected to a single peer while that peer is up. The peer's value differs from the
// maintained value.
type onePeer struct {
	gossip.Leaf
	down    atomic.Bool
	written atomic.Bool
}

func (p *onePeer) side() gossip.Connector {
	return gossip.Connector{
		Mesh: gossip.Weave, Seeds: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:3999")}, Reader: p,
		NewLeaf: func([]netip.AddrPort) (gossip.Leaf, error) { return p, nil },
	}
}

func (p *onePeer) Read(context.Context, netip.AddrPort) (gossip.View, error) {
	return gossip.View{Mesh: gossip.Weave, State: p.State()}, nil
}

func (p *onePeer) Run(ctx context.Context) error { <-ctx.Done(); return nil }
func (p *onePeer) Changed() <-chan struct{}      { return nil }
func (p *onePeer) Source(string) string          { return "" }

func (p *onePeer) Put(context.Context, string, string) error {
	p.written.Store(true)
	return nil
}

func (p *onePeer) Synced() <-chan struct{} {
	synced := make(chan struct{})
	if !p.down.Load() {
		close(synced)
	}
	return synced
}

func (p *onePeer) Peers() []gossip.Peer {
	if p.down.Load() {
		return nil
	}
	return []gossip.Peer{{ID: "node", State: gossip.Connected}}
}

func (p *onePeer) State() []legacy.Entry {
	value := "10.0.0.1"
	if p.written.Load() {
		value = "10.0.0.9"
	}
	return []legacy.Entry{{Key: apiKey, Value: value, Version: 1}}
}

func TestMaintainWithoutPeersReportsItAndListsThemAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, replacement := &onePeer{}, &onePeer{}
		replacement.down.Store(true) // it is still booting
		h := gossip.MaintainOptions{
			Changes: []gossip.Change{{Mesh: gossip.Weave, Key: apiKey, To: "10.0.0.9"}}, Timeout: 20 * time.Second,
			ListPeers: func(context.Context) ([]gossip.Connector, error) { return []gossip.Connector{replacement.side()}, nil },
		}
		var seen recorder
		stop := running(t, func(ctx context.Context) error {
			return gossip.Maintain(ctx, []gossip.Connector{old.side()}, h, seen.emit)
		})
		isolated := seen.saw(gossip.LinkLost, "no peer has responded for 1 min")

		time.Sleep(10 * time.Minute)
		old.down.Store(true)
		if time.Sleep(50 * time.Second); isolated() || !old.written.Load() {
			t.Errorf("after 50 s: reported %v, written %v", isolated(), old.written.Load())
		}
		if time.Sleep(20 * time.Second); !isolated() {
			t.Error("nothing was reported after 70 s without a peer")
		}
		time.Sleep(3 * time.Minute)
		replacement.down.Store(false)
		if time.Sleep(time.Minute); !replacement.written.Load() || !seen.saw(gossip.LinkRestored)() {
			t.Error("the value is not held through the new peer")
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}
