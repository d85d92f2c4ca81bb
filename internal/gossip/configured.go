package gossip

import (
	"crypto/rand"
	"encoding/hex"
	"net/netip"
	"os"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/visit"
	"github.com/muster-dev/muster/internal/gossip/weave"
)

// MeshConfig is the configuration of one gossip mesh in a cluster spec.
type MeshConfig struct {
	Mesh   Mesh
	Config cluster.GossipConfig
}

// ConfiguredMeshes returns the meshes that a spec's nodes run, primary first, with kOps's defaults; nil for a nil spec.
func ConfiguredMeshes(spec *cluster.Cluster) []MeshConfig {
	if spec == nil {
		return nil
	}
	primary, secondary := cluster.GossipConfig{}, cluster.GossipConfig{}
	if spec.Gossip != nil {
		primary = *spec.Gossip
		if primary.Secondary != nil {
			secondary = *primary.Secondary
		}
	}
	configs := []MeshConfig{{Weave, primary}}
	if primary.Protocol == cluster.ProtocolMemberlist {
		configs[0].Mesh = Memberlist
	}
	second := MeshConfig{Memberlist, secondary}
	if secondary.Protocol == cluster.ProtocolMesh {
		second.Mesh = Weave
	}
	// A secondary of the same protocol could not be told from the primary.
	if second.Mesh != configs[0].Mesh && !secondary.ProtocolEmpty {
		configs = append(configs, second)
	}
	return configs
}

// NewConnector returns a Connector for a mesh and its seed peers. Each reader and leaf uses a unique node name, because
// weave refuses a second peer of the same name. A nil dial connects directly.
func NewConnector(mesh Mesh, at []netip.AddrPort, secret []byte, dial visit.Dialer) Connector {
	side := Connector{Mesh: mesh, Seeds: at}
	if mesh == Memberlist {
		side.Reader = MemberlistReader{Dial: dial}
		side.NewLeaf = func(at []netip.AddrPort) (Leaf, error) { return NewMemberlistLeaf(dial, at), nil }
		return side
	}
	side.Reader = WeaveReader{Config: weave.Config{NodeName: uniqueNodeName(), Secret: secret, Dial: dial}}
	side.NewLeaf = func(at []netip.AddrPort) (Leaf, error) {
		return NewWeaveLeaf(weave.Config{NodeName: uniqueNodeName(), Secret: secret, Dial: dial}, at)
	}
	return side
}

// uniqueNodeName returns a unique node name that tells an operator who is connected.
func uniqueNodeName() string {
	host, err := os.Hostname()
	if err != nil || host == "" {
		host = "unknown-host"
	}
	var unique [4]byte
	rand.Read(unique[:]) // never fails
	return NodePrefix + host + "-" + hex.EncodeToString(unique[:])
}
