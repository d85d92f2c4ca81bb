package floatingip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/portforward"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Mesh reads the cluster's gossip mesh.
type Mesh interface {
	// Includes asks peers whether each name resolves to the addresses, and possibly to further ones.
	Includes(ctx context.Context, names []string, addrs []netip.Addr) (journal.Verdict, string)
}

// gossipNames returns the names that workers resolve through gossip.
func (f manager) gossipNames() []string {
	return []string{kops.APIInternalPrefix + f.env.Problem.Cluster, kops.ControllerPrefix + f.env.Problem.Cluster}
}

// Gossip implements [Mesh]. It joins the mesh as a leaf on the operator's machine, through port-forwards to
// control-plane nodes.
type Gossip struct {
	// Spec is the cluster's. Required.
	Spec *cluster.Cluster
	// Via is the kubeconfig.
	Via kube.Config
}

var _ Mesh = Gossip{}

// peerTimeout bounds one peer's answer.
const peerTimeout = 30 * time.Second

// meshConnections returns a connection to each configured gossip mesh. It lists the control-plane nodes on every call,
// because a run replaces them.
func (g Gossip) meshConnections(ctx context.Context) ([]gossip.Connector, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	gateway, err := portforward.Open(ctx, g.Via)
	if err != nil {
		return nil, err
	}
	var nodes []netip.Addr
	for _, p := range gateway.Pods() {
		if p.ControlPlane {
			nodes = append(nodes, p.Addr)
		}
	}
	if len(nodes) == 0 {
		return nil, errors.New("cannot connect to the gossip mesh: no control-plane node runs a hostNetwork pod to port-forward through")
	}
	var sides []gossip.Connector
	for _, c := range gossip.ConfiguredMeshes(g.Spec) {
		port := cmp.Or(c.Config.Listen.Port(), c.Mesh.Port())
		at := lists.Map(nodes, func(n netip.Addr) netip.AddrPort { return netip.AddrPortFrom(n, port) })
		sides = append(sides, gossip.NewConnector(c.Mesh, at, []byte(c.Config.Secret.Reveal()), gateway.Dial))
	}
	return sides, nil
}

func containsAllAddrs(addrStrings []string, addrs []netip.Addr) bool {
	return !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return !slices.Contains(addrStrings, a.String()) })
}

// Includes checks that each name resolves to at least addrs in gossip. It passes only if every peer confirms that.
func (g Gossip) Includes(ctx context.Context, names []string, addrs []netip.Addr) (journal.Verdict, string) {
	sides, err := g.meshConnections(ctx)
	if err != nil {
		return journal.Unknown, err.Error()
	}
	views, silent, err := gossip.Observe(ctx, sides, peerTimeout)
	if err != nil {
		return journal.Unknown, err.Error()
	}
	for _, v := range views {
		for _, name := range names {
			key := legacy.Key{Zone: legacy.Zone, Type: legacy.TypeA, Name: name}.String()
			at := slices.IndexFunc(v.State, func(e legacy.Entry) bool { return e.Key == key && !e.Record.Tombstone })
			if at < 0 {
				return journal.Fail, fmt.Sprintf("gossip peer %s has no record of %s", v.Addr, name)
			}
			if !containsAllAddrs(strings.Split(v.State[at].Record.Value, ","), addrs) {
				return journal.Fail, fmt.Sprintf("gossip peer %s resolves %s to %s", v.Addr, name, v.State[at].Record.Value)
			}
		}
	}
	if len(silent) > 0 {
		return journal.Unknown, fmt.Sprintf("found the records on %s, but %s did not answer", humanize.Count(len(views), "gossip peer"), silent[0].Addr)
	}
	return journal.Pass, "found the records on " + humanize.Count(len(views), "gossip peer")
}
