package clustercmd

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/shell"
)

type initOptions struct {
	name         string
	controlPlane []string
	add          []string
	out          string
	apiPort      uint16
	apiCA        string
	apiName      string
	hosts        string
}

// NewInit returns the command muster init, which writes a CA and node configurations for a cluster without kOps.
func NewInit(s console.Streams) *cobra.Command {
	var o initOptions
	cmd := &cobra.Command{
		Use:   "init --name CLUSTER --control-plane NODE=ADDRESS...",
		Short: "Set up Muster for a cluster that kOps did not create",
		Long: `Init lets nodes find the API without DNS in a cluster that kOps did not create,
such as one on kubeadm or bare metal. It writes these files to --out:

  ca.crt, ca.key   the cluster's Muster CA; keep ca.key secret
  nodes/NODE/      each control-plane node's node.yaml, certificate, CA and
                   gossip keyring; copy it to the node as /etc/muster

Then start the daemon on each control-plane node, and create each worker's
configuration on any of them:

  muster-peer --config /etc/muster/node.yaml
  muster token create --dir /etc/muster --node WORKER

To add or replace a control-plane node, use --add. It needs the CA's key, so set
--out to the directory that init wrote, or to /etc/muster on a control-plane
node.

` + console.ExitCodes,
		Example: "  muster init --name home.example --out muster \\\n" +
			"    --control-plane cp-1=10.0.0.1 --control-plane cp-2=10.0.0.2\n" +
			"  muster init --add cp-3=10.0.0.3 --out muster",
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(o.add) == 0 {
				return writeCAAndNodeConfigs(s, o)
			}
			if len(o.controlPlane) > 0 {
				return console.Usagef("--control-plane creates a cluster, and --add extends one; pass only one of them")
			}
			if !cmd.Flags().Changed("name") {
				o.name = "" // the directory has it
			}
			return addControlPlaneNodes(s, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.name, "name", os.Getenv("KOPS_CLUSTER_NAME"), "`cluster` name; nodes resolve the API as api.internal.CLUSTER")
	f.StringSliceVar(&o.controlPlane, "control-plane", nil, "`NODE=ADDRESS` of a control-plane node; repeatable")
	f.StringSliceVar(&o.add, "add", nil, "`NODE=ADDRESS` of a control-plane node to add to the cluster whose CA is in --out")
	f.StringVar(&o.out, "out", "muster", "`directory` to create; with --add, the directory that has ca.key")
	f.Uint16Var(&o.apiPort, "api-port", 6443, "port of the API servers")
	f.StringVar(&o.apiCA, "api-ca", "", "`file` on the nodes with the CA of the API servers' certificates, such as /etc/kubernetes/pki/ca.crt (default: the Muster CA)")
	f.StringVar(&o.apiName, "api-server-name", "", "a `name` in the API servers' certificates, such as kubernetes with kubeadm (default: api.internal.CLUSTER)")
	f.StringVar(&o.hosts, "hosts", "/etc/hosts", "hosts `file` on the nodes")
	return cmd
}

// clusterFile is cluster.yaml, which init writes and token reads.
type clusterFile struct {
	Cluster      string            `yaml:"cluster"`
	APIPort      uint16            `yaml:"apiPort"`
	APICA        string            `yaml:"apiCA,omitempty"`
	APIName      string            `yaml:"apiServerName,omitempty"`
	Hosts        string            `yaml:"hosts"`
	ControlPlane []controlPlaneRow `yaml:"controlPlane"`
}

type controlPlaneRow struct {
	Node string     `yaml:"node"`
	Addr netip.Addr `yaml:"address"`
}

func (c clusterFile) controlPlaneAddrs(port uint16) []netip.AddrPort {
	return lists.Map(c.ControlPlane, func(n controlPlaneRow) netip.AddrPort { return netip.AddrPortFrom(n.Addr, port) })
}

// toClusterFile validates the flags of muster init, and returns the contents of its cluster.yaml.
func (o initOptions) toClusterFile() (clusterFile, error) {
	c := clusterFile{Cluster: o.name, APIPort: o.apiPort, APICA: o.apiCA, APIName: o.apiName, Hosts: o.hosts}
	if o.name == "" {
		return c, console.Usagef("no cluster name; pass --name")
	}
	// A cluster's name is a name in DNS, as a node's is.
	if enrol.CheckNodeName(o.name) != nil {
		return c, console.Usagef("--name %q is not a DNS name in lower case", o.name)
	}
	if len(o.controlPlane) == 0 {
		return c, console.Usagef("no control-plane node; pass --control-plane NODE=ADDRESS at least once")
	}
	var err error
	c.ControlPlane, err = parseNodes("--control-plane", o.controlPlane)
	return c, err
}

// parseNodes parses the NODE=ADDRESS values of the named flag into control-plane nodes, and rejects duplicates.
func parseNodes(flag string, values []string) (nodes []controlPlaneRow, err error) {
	for _, row := range values {
		name, text, ok := strings.Cut(row, "=")
		if !ok {
			return nil, console.Usagef("%s %q; want NODE=ADDRESS", flag, row)
		}
		addr, err := netip.ParseAddr(text)
		if err != nil || addr.IsUnspecified() || addr.IsMulticast() || addr.Zone() != "" {
			return nil, console.Usagef("%s %q: %q is not a valid node address", flag, row, text)
		}
		if err := enrol.CheckNodeName(name); err != nil {
			return nil, console.Usagef("%s %q: %w", flag, row, err)
		}
		if slices.ContainsFunc(nodes, func(r controlPlaneRow) bool { return r.Node == name || r.Addr == addr }) {
			return nil, console.Usagef("%s %q: node or address given twice", flag, row)
		}
		nodes = append(nodes, controlPlaneRow{name, addr})
	}
	return nodes, nil
}

func writeCAAndNodeConfigs(s console.Streams, o initOptions) error {
	c, err := o.toClusterFile()
	if err != nil {
		return err
	}
	out, err := filepath.Abs(o.out)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(out, "ca.key")); err == nil {
		return console.Usagef("%s already has a cluster's CA; pass another --out, or remove the directory if no node uses that CA", out)
	}
	var nodes []enrol.ControlPlaneNode
	for _, n := range c.ControlPlane {
		nodes = append(nodes, enrol.ControlPlaneNode{Name: n.Node, Addr: n.Addr})
	}
	if _, err := enrol.InitControlPlane(out, c.Cluster, nodes, time.Now()); err != nil {
		return err
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	keyring := []byte("# Muster's gossip keys. The first key encrypts outgoing messages.\n" + base64.StdEncoding.EncodeToString(key) + "\n")
	for _, n := range c.ControlPlane {
		if err := c.writeNode(out, n, keyring); err != nil {
			return err
		}
	}
	fmt.Fprintf(s.Out, "%s: wrote the CA, the gossip keyring and %s to %s\n", c.Cluster, humanize.Count(len(nodes), "control-plane configuration"), out)
	first := filepath.Join("nodes", c.ControlPlane[0].Node)
	fmt.Fprint(s.Out, console.Next(shell.Command("muster-peer --config %s", filepath.Join(out, first, "node.yaml")),
		shell.Command("muster token create --dir %s --node WORKER", filepath.Join(o.out, first))))
	return nil
}

const clusterHeader = "# Made by muster init; muster token reads it.\n"

// writeNode adds the keys and configuration files to the directory of a node, which already has its certificate.
func (c clusterFile) writeNode(out string, n controlPlaneRow, keyring []byte) error {
	caKey, err := os.ReadFile(filepath.Join(out, "ca.key"))
	if err != nil {
		return err
	}
	dir := filepath.Join(out, "nodes", n.Node)
	for name, data := range map[string][]byte{"overlay.keys": keyring, "ca.key": caKey} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			return err
		}
	}
	if err := writeYAML(filepath.Join(dir, "node.yaml"), "# Control-plane node "+n.Node+"; run muster-peer --config with this file.\n", c.controlPlaneConfig(n)); err != nil {
		return err
	}
	return writeYAML(filepath.Join(dir, "cluster.yaml"), clusterHeader, c)
}

// apiServiceConfig returns the part of a node daemon's api.internal service that is the same on every node.
func (c clusterFile) apiServiceConfig() config.Service {
	return config.Service{Name: "api.internal", CA: c.APICA, ServerName: c.APIName}
}

// controlPlaneConfig is the configuration of muster-peer on a control-plane node.
func (c clusterFile) controlPlaneConfig(n controlPlaneRow) config.Config {
	api := c.apiServiceConfig()
	api.Publish = config.AddrPort{AddrPort: netip.AddrPortFrom(n.Addr, c.APIPort)}
	var status config.Status
	if n.Addr.IsLoopback() {
		// Nodes that share a machine, as in a trial, must not share the port.
		status.Listen = config.AddrPort{AddrPort: netip.AddrPortFrom(n.Addr, config.StatusPort)}
	}
	return config.Config{
		Cluster:  c.Cluster,
		Node:     n.Node,
		Role:     identity.ControlPlane,
		StateDir: ".",
		Status:   status,
		Services: []config.Service{api},
		Hosts:    config.Hosts{Path: c.Hosts},
		Mesh: &config.Mesh{
			Listen:  config.AddrPort{AddrPort: netip.AddrPortFrom(n.Addr, config.MeshPort)},
			Keyring: "overlay.keys",
			Seeds:   c.controlPlaneAddrs(config.MeshPort),
		},
		Discovery: &config.Discovery{
			Listen: config.AddrPort{AddrPort: netip.AddrPortFrom(n.Addr, config.DiscoveryPort)},
			CAKey:  "ca.key",
			Tokens: "tokens.json",
		},
	}
}

// workerConfig is the configuration of muster-agent on a worker.
func (c clusterFile) workerConfig(name, caPin string, balance config.AddrPort) config.Config {
	api := c.apiServiceConfig()
	api.Addresses = c.controlPlaneAddrs(c.APIPort)
	api.Balance = balance
	return config.Config{
		Cluster:   c.Cluster,
		Node:      name,
		Role:      identity.Worker,
		StateDir:  "state",
		CAPin:     caPin,
		Services:  []config.Service{api},
		Hosts:     config.Hosts{Path: c.Hosts},
		Discovery: &config.Discovery{Servers: c.controlPlaneAddrs(config.DiscoveryPort), TokenFile: "token"},
	}
}

func writeYAML(path, header string, v any) error {
	data, err := yaml.Marshal(v)
	if err != nil {
		return err
	}
	return os.WriteFile(path, append([]byte(header), data...), 0o644)
}
