package gossipcmd

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/lists"
)

// resolvePeer resolves a peer, and adds its address to found for each mesh that runs there.
func (o *gossipFlags) resolvePeer(ctx context.Context, text string, spec *cluster.Cluster, found map[gossip.Mesh][]netip.AddrPort) error {
	which, peer, named := strings.Cut(text, "=")
	if !named {
		which, peer = o.protocol, text
	}
	host, port, err := splitPeer(peer)
	if err != nil {
		return err
	}
	meshes, err := meshesAt(which, peer, port, spec)
	if err != nil {
		return err
	}
	addr, err := resolveHost(ctx, text, host)
	if err != nil {
		return err
	}
	for _, mesh := range meshes {
		at := port
		if at == 0 {
			at = mesh.Port()
			for _, g := range gossip.ConfiguredMeshes(spec) {
				if g.Mesh == mesh && g.Config.Listen.Port() != 0 {
					at = g.Config.Listen.Port()
				}
			}
		}
		if a := netip.AddrPortFrom(addr, at); !slices.Contains(found[mesh], a) {
			found[mesh] = append(found[mesh], a)
		}
	}
	return nil
}

// meshesAt returns the gossip protocols of the peer text: those that which names, or else by its port or the spec.
func meshesAt(which, text string, port uint16, spec *cluster.Cluster) ([]gossip.Mesh, error) {
	byPort := gossip.MeshOfPort(port)
	switch which {
	case string(gossip.Weave), string(gossip.Memberlist):
		return []gossip.Mesh{gossip.Mesh(which)}, nil
	case "both":
		switch {
		case port == 0:
			return []gossip.Mesh{gossip.Weave, gossip.Memberlist}, nil
		case byPort == "":
			return nil, console.Usagef("%s: port %d is not one of kOps's gossip ports, so its protocol is unknown; omit the port, or choose the protocol, as in weave=%s", text, port, text)
		}
	case "":
	default:
		return nil, console.Usagef("gossip protocol %q; want weave, kops-memberlist or both", which)
	}
	switch {
	case byPort != "":
		return []gossip.Mesh{byPort}, nil
	case port != 0:
		for _, g := range gossip.ConfiguredMeshes(spec) {
			if g.Config.Listen.Port() == port {
				return []gossip.Mesh{g.Mesh}, nil
			}
		}
		return []gossip.Mesh{anyMesh}, nil
	case spec != nil:
		return lists.Map(gossip.ConfiguredMeshes(spec), func(g gossip.MeshConfig) gossip.Mesh { return g.Mesh }), nil
	}
	return []gossip.Mesh{gossip.Weave}, nil
}

// splitPeer reads HOST, HOST:PORT or an address, IPv6 with or without brackets.
func splitPeer(text string) (host string, port uint16, err error) {
	if a, err := netip.ParseAddr(text); err == nil {
		return a.String(), 0, nil
	}
	if !strings.Contains(text, ":") {
		if text == "" || strings.ContainsAny(text, " /,") {
			return "", 0, console.Usagef("%q is not HOST[:PORT]", text)
		}
		return text, 0, nil
	}
	host, number, err := net.SplitHostPort(text)
	if err != nil || host == "" {
		return "", 0, console.Usagef("%q is not HOST[:PORT]", text)
	}
	p, err := net.LookupPort("tcp", number)
	if err != nil || p == 0 {
		return "", 0, console.Usagef("%q: %q is not a port", text, number)
	}
	return host, uint16(p), nil
}

// resolveHost returns a host's address, preferring IPv4, on which kOps's gossip listens.
func resolveHost(ctx context.Context, text, host string) (netip.Addr, error) {
	if a, err := netip.ParseAddr(host); err == nil {
		return a.Unmap(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil || len(addrs) == 0 {
		return netip.Addr{}, console.Usagef("%s: cannot resolve %q; pass the node's IP address", text, host)
	}
	slices.SortStableFunc(addrs, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() })
	return addrs[0].Unmap(), nil
}
