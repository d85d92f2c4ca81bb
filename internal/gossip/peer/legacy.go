package peer

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/gossip/dual"
	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist"
	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/visit"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/protokube"
	"github.com/muster-dev/muster/internal/gossip/weave"
	"github.com/muster-dev/muster/internal/lists"
)

// NewLegacyMesh creates the legacy mesh, or the pair of them, that a node joins in protokube's place. It is a
// protokube.OpenFunc.
func NewLegacyMesh(cfg protokube.MeshConfig) (protokube.Mesh, error) {
	sides := dual.Config{Primary: meshFactory(cfg, cfg.Primary), Logger: cfg.Log}
	if cfg.Secondary.Protocol != "" {
		cfg.Seeds = withoutPorts(cfg.Seeds)
		sides.Secondary = meshFactory(cfg, cfg.Secondary)
	}
	p, err := dual.New(sides)
	return pair{p}, err
}

// withoutPorts clears the ports of seeds, which are the primary's.
func withoutPorts(seeds func(context.Context) ([]netip.AddrPort, error)) func(context.Context) ([]netip.AddrPort, error) {
	return func(ctx context.Context) ([]netip.AddrPort, error) {
		all, err := seeds(ctx)
		return lists.Map(all, func(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr(), 0) }), err
	}
}

func meshFactory(cfg protokube.MeshConfig, g protokube.Gossip) dual.MeshFactory {
	return dual.MeshFactory{Name: string(g.Protocol), Make: func() (dual.Mesh, error) {
		if g.Protocol == cluster.ProtocolMemberlist {
			return kopsmemberlist.New(kopsmemberlist.Config{Listen: g.Listen, Seeds: cfg.Seeds, Logger: cfg.Log})
		}
		return weave.New(weave.Config{
			NodeName: cfg.Node, Incarnation: "#" + rand.Text(), Listen: g.Listen, Secret: g.Secret, Seeds: cfg.Seeds, ConnLimit: cfg.ConnLimit, Logger: cfg.Log,
		})
	}}
}

// pair implements protokube.Mesh.
type pair struct{ *dual.Pair }

// Publish sets the record at key in the primary gossip mesh and in the secondary, if there is one.
func (p pair) Publish(key, value string) error { return p.Put(key, value) }

// State returns the primary mesh's records and ties, and the keys that have another value in the secondary.
func (p pair) State() protokube.State {
	// Not the secondary's ties: a publisher would carry their addresses from a mesh without a secret into one with a
	// secret.
	s := protokube.State{Entries: p.Entries(), Ties: p.Primary().Ties()}
	// Nothing to compare until both have received a peer's state.
	differences, _ := p.Differences()
	for _, d := range differences {
		s.Differ = append(s.Differ, d.Key)
	}
	return s
}

// Reaches reports whether a reachable peer of the primary mesh is at an address that matches.
func (p pair) Reaches(match func(netip.Addr) bool) bool { return p.Primary().Reaches(match) }

// View returns the reachable peers of the primary mesh, and a problem for each mesh that is not running.
func (p pair) View() (v protokube.View) {
	v.Members = p.Primary().Members()
	for _, s := range p.Status() {
		if s.Err != nil {
			v.Problems = append(v.Problems, fmt.Sprintf("the %s mesh is not running: %v", s.Name, s.Err))
		}
	}
	return v
}

// readLocalProtokube returns the records in the primary mesh of this node's protokube, over a separate connection. As
// with dns-controller, which does the same, no other peer notices.
func readLocalProtokube(ctx context.Context, cfg protokube.Config) ([]legacy.Entry, error) {
	at := cfg.Primary.Listen
	switch {
	case at.Addr() == netip.IPv6Unspecified():
		at = netip.AddrPortFrom(netip.IPv6Loopback(), at.Port())
	case at.Addr().IsUnspecified():
		at = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port())
	}
	if cfg.Primary.Protocol == cluster.ProtocolMemberlist {
		r, err := visit.Read(ctx, nil, at)
		return r.State, err
	}
	r, err := weave.Read(ctx, weave.Config{NodeName: "takeover." + cfg.Node, Secret: cfg.Primary.Secret}, at)
	return r.State, err
}
