package lab

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/node/identity"
)

// Mesh is the gossip mesh that the nodes of a lab run before they leave gossip.
type Mesh string

// The meshes. With all but Native every node runs muster-peer in the place of kOps's protokube, on kOps's own ports.
const (
	Native         Mesh = "native"          // Muster's own
	Weave          Mesh = "weave"           // kOps's mesh
	KopsMemberlist Mesh = "kops-memberlist" // kOps's memberlist
	Both           Mesh = "both"            // a primary that is read, and a secondary that is written too
)

// ParseMesh parses the name of the gossip protocol that a lab's nodes run: Muster's own, one of kOps's two, or both.
func ParseMesh(s string) (Mesh, error) {
	switch o := Mesh(s); o {
	case Native, Weave, KopsMemberlist, Both:
		return o, nil
	}
	return "", fmt.Errorf("%q; want %s, %s, %s or %s", s, Native, Weave, KopsMemberlist, Both)
}

// MeshOf returns the default mesh of a lab of the cluster: Native, or that of the spec's gossipConfig if it has one.
func MeshOf(c *cluster.Cluster) Mesh {
	if c.Gossip == nil {
		return Native
	}
	return KopsMeshOf(c)
}

// KopsMeshOf returns the mesh that kOps's own nodes of the cluster run.
func KopsMeshOf(c *cluster.Cluster) Mesh {
	primary, secondary := specProtocols(c)
	switch {
	case primary != secondary:
		return Both
	case primary == cluster.ProtocolMemberlist:
		return KopsMemberlist
	}
	return Weave
}

// specProtocols returns the protocols of the primary and the secondary mesh of a kOps cluster, with kOps's defaults.
func specProtocols(c *cluster.Cluster) (primary, secondary cluster.GossipProtocol) {
	primary, secondary = cluster.ProtocolMesh, cluster.ProtocolMemberlist
	if g := c.Gossip; g != nil {
		primary = cmp.Or(g.Protocol, primary)
		if g.Secondary != nil {
			secondary = cmp.Or(g.Secondary.Protocol, secondary)
		}
	}
	return primary, secondary
}

// protokube's ports. The lab uses them whatever the spec says, because each node has its own address.
var protokubePorts = map[cluster.GossipProtocol]uint16{cluster.ProtocolMesh: kops.ProtokubeWeavePort, cluster.ProtocolMemberlist: kops.ProtokubeMemberlistPort}

// splitOffset is added to the ports of peers that are split off.
const splitOffset = 10000

// UsesKopsGossip reports whether the lab's nodes use kOps's gossip protocols rather than Muster's own.
func (l *Lab) UsesKopsGossip() bool { return l.cfg.Mesh != Native }

// meshProtocols returns the kOps gossip protocols that the lab's nodes run; secondary is empty if there is only one.
func (l *Lab) meshProtocols() (primary, secondary cluster.GossipProtocol) {
	switch l.cfg.Mesh {
	case Weave:
		return cluster.ProtocolMesh, ""
	case KopsMemberlist:
		return cluster.ProtocolMemberlist, ""
	}
	primary, secondary = specProtocols(l.cfg.Cluster)
	if primary == secondary {
		return cluster.ProtocolMesh, cluster.ProtocolMemberlist
	}
	return primary, secondary
}

// protokubeFlags returns the flags with which muster-peer runs in protokube's place. The caller holds m.mu.
func (l *Lab) protokubeFlags(m *machine) []string {
	primary, secondary := l.meshProtocols()
	seeds := l.seedsFile(m)
	if m.split {
		seeds = l.path("seeds.split")
	}
	flags := []string{
		"--cloud=" + string(cluster.Metal),
		"--containerized=false",
		"--gossip=true",
		"--gossip-protocol=" + string(primary),
		"--gossip-listen=" + m.gossipAddr(primary).String(),
		"--gossip-protocol-secondary=" + string(secondary),
		"--node-name=" + m.Name,
		"--cluster=" + l.cfg.Cluster.Name,
		"--seeds-file=" + seeds,
		"--networks=" + l.Layout().Network.String(),
		"--hosts-file=" + m.hostsFile(),
		"--state-dir=" + m.stateDir(l),
		"--status=" + m.statusSocketPath(Peer),
	}
	if secondary != "" {
		flags = append(flags, "--gossip-listen-secondary="+m.gossipAddr(secondary).String())
	}
	for flag, secret := range l.gossipSecrets() {
		if secret.Set() {
			flags = append(flags, "--"+flag+"-file="+m.path(flag))
		}
	}
	if m.Role == identity.ControlPlane && l.Declared().Controller {
		// The lab has no kops-controller; its API server has that name too.
		api := netip.AddrPortFrom(m.Addr, APIPort)
		flags = append(flags, "--ca="+l.path(filepath.Join("pki", "ca.crt")),
			fmt.Sprintf("--publish=api.internal=%s/readyz", api),
			fmt.Sprintf("--publish=kops-controller.internal=%s/readyz", api))
	}
	return flags
}

// gossipAddr is where the node listens for kOps's gossip protocol p. The caller holds m.mu.
func (m *machine) gossipAddr(p cluster.GossipProtocol) netip.AddrPort {
	port := protokubePorts[p]
	if m.split {
		port += splitOffset
	}
	return netip.AddrPortFrom(m.Addr, port)
}

// gossipSecrets returns the secrets of the spec's gossipConfig, by protokube's flags.
func (l *Lab) gossipSecrets() map[string]cluster.Secret {
	secrets := make(map[string]cluster.Secret)
	if g := l.cfg.Cluster.Gossip; g != nil {
		secrets["gossip-secret"] = g.Secret
		if g.Secondary != nil && l.cfg.Mesh == Both {
			secrets["gossip-secret-secondary"] = g.Secondary.Secret
		}
	}
	return secrets
}

// writeGossipSecrets writes the meshes' secrets for a node.
func (l *Lab) writeGossipSecrets(m *machine) error {
	for flag, secret := range l.gossipSecrets() {
		if err := os.WriteFile(m.path(flag), []byte(secret.Reveal()+"\n"), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// peerFlags returns the flags of muster-peer in protokube's place. They are saved on first use and then reused.
func (l *Lab) peerFlags(m *machine) ([]string, error) {
	return readOrCreateFlagsFile(m.configFile(Peer), func() []string { return l.protokubeFlags(m) })
}
