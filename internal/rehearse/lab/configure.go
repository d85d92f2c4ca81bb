package lab

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
)

// nodeConfig returns the configuration of a node daemon on m. The caller holds m.mu.
func (l *Lab) nodeConfig(m *machine, p Component) config.Config {
	layout := l.Layout()
	cfg := config.Config{
		Cluster:  l.cfg.Cluster.Name,
		Node:     m.Name,
		Role:     m.Role,
		StateDir: m.stateDir(l),
		CA:       l.path(filepath.Join("pki", "ca.crt")),
		Services: layout.services(m.Node, p, m.discovery),
		Hosts:    config.Hosts{Path: m.hostsFile()},
		Status:   config.Status{Socket: m.statusSocketPath(p)},
	}
	if p == Peer {
		cfg.Mesh = &config.Mesh{
			Listen:    config.AddrPort{AddrPort: netip.AddrPortFrom(m.Addr, meshPort)},
			Keyring:   m.path("overlay.keys"),
			SeedsFile: l.seedsFile(m),
			Networks:  []netip.Prefix{layout.Network},
		}
	}
	switch {
	case m.Role == identity.ControlPlane && m.discovery:
		cfg.Discovery = &config.Discovery{
			Listen: config.AddrPort{AddrPort: netip.AddrPortFrom(m.listenAddr(), config.DiscoveryPort)},
			CAKey:  l.path(filepath.Join("pki", "ca.key")),
			Tokens: l.path("tokens.json"),
		}
		// Other control-plane nodes may have left the mesh and still serve.
		cfg.EndpointSlice = &config.EndpointSlice{}
		if l.cfg.Kubernetes.IsReal() {
			cfg.EndpointSlice.Certificate, cfg.EndpointSlice.Key = l.path("pki/slice.crt"), l.path("pki/slice.key")
		}
	case m.Role == identity.Worker && p == Agent:
		cfg.CA, cfg.CAPin = "", l.caPin()
		cfg.Discovery = &config.Discovery{
			Servers:   slices.Concat(layout.balancerAddrs(config.DiscoveryPort), layout.bootAddrs(config.DiscoveryPort)),
			TokenFile: m.path("token"),
		}
		cfg.Services[0].Balance = config.AddrPort{AddrPort: m.localBalancerAddr(l)}
	}
	return cfg
}

// hostsFile returns the path of the hosts file for the node's processes.
func (m *machine) hostsFile() string {
	if m.space != nil {
		return "/etc/hosts"
	}
	return m.path("hosts")
}

// localBalancerAddr returns where muster-agent's load balancer for the API listens on this node.
func (m *machine) localBalancerAddr(l *Lab) netip.AddrPort {
	if l.net != nil {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), balancerPort)
	}
	return netip.AddrPortFrom(m.Addr, balancerPort)
}

func (m *machine) statusSocketPath(p Component) string {
	if p == Peer {
		return m.path("peer.sock")
	}
	return m.path("agent.sock")
}

// configFile returns the path of a component's configuration. It is written when the component first starts and then
// kept: a node that reboots has its original configuration, whatever has changed meanwhile. See removeConfigs.
func (m *machine) configFile(p Component) string {
	switch {
	case p == KubeAPIServer:
		return m.path("kube-apiserver.flags")
	case p == Peer && m.legacy:
		return m.path("protokube.flags")
	}
	return m.path(strings.Fields(string(p))[0] + ".yaml")
}

// removeConfigs makes the next start of the components write a new configuration.
func (m *machine) removeConfigs(components ...Component) error {
	for _, p := range components {
		if err := os.Remove(m.configFile(p)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// processSpec writes a component's configuration, unless it exists, and returns how to start it.
func (m *machine) processSpec(l *Lab, p Component) (proc.Spec, error) {
	name := strings.Fields(string(p))[0]
	spec := proc.Spec{Name: m.Name + " " + p.Display(), Path: l.cfg.Binaries.Muster, LogFile: m.path(name + ".log")}
	config := m.configFile(p)
	var content any
	var err error
	switch p {
	case Peer, Agent:
		spec.Path = l.cfg.Binaries.Peer
		if p == Peer && m.legacy {
			spec.Args, err = l.peerFlags(m)
			return spec, err
		}
		if p == Agent {
			spec.Path = l.cfg.Binaries.Agent
		}
		spec.Args = []string{"--config", config}
		content = l.nodeConfig(m, p)
	case FloatingIPDaemon:
		spec.Path, spec.Args = l.cfg.Binaries.Agent, l.floatingIPArgs(m)
		return spec, nil
	case KubeAPIServer:
		spec.Path = l.cfg.Kubernetes.APIServer
		spec.Args, err = readOrCreateFlagsFile(config, func() []string { return l.kubeAPIServerFlags(m) })
		return spec, err
	case APIServer:
		spec.Args = []string{ProcessVerb, "apiserver", config}
		content = l.apiServerConfig(m)
	default:
		spec.Args = []string{ProcessVerb, "kubelet", config}
		content = l.kubeletConfig(m)
	}
	if _, err := os.Stat(config); !errors.Is(err, fs.ErrNotExist) {
		return spec, err
	}
	var data []byte
	if spec.Path == l.cfg.Binaries.Muster {
		data, err = json.MarshalIndent(content, "", "  ")
		data = append(data, '\n')
	} else {
		data, err = yaml.Marshal(content)
	}
	if err != nil {
		return spec, err
	}
	return spec, atomicfile.Write(config, data, 0o644)
}
