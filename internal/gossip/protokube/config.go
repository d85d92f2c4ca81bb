package protokube

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/netaddr"
	"github.com/muster-dev/muster/internal/gossip/protokube/controlplane"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/node/config"
)

// Config configures a daemon in protokube's place; see parseArgs for its flags.
type Config struct {
	// Cloud is kOps's name of the cloud. It may be empty if Node, Cluster and seeds are given.
	Cloud string
	// Node names the peer, unique in the mesh. Required.
	Node string
	// Cluster is the cluster's name. Required.
	Cluster string

	// Addons configures the add-ons and node labels of a control-plane node of kOps 1.35 and older; nil elsewhere.
	Addons *controlplane.Config
	// AddonsOnly is true if the node has Addons and does not gossip. No other field is required then.
	AddonsOnly bool

	// Primary is read from and written to. Required.
	Primary Gossip
	// Secondary is written to as well; its zero value is none.
	Secondary Gossip

	// ConnLimit is the greatest number of connections in a mesh; 0 means no limit. kOps's variable for it is GOSSIP_DNS_CONN_LIMIT.
	ConnLimit int

	// Seeds are addresses of possible peers. The port applies to the primary mesh, and 0 means its listen port; the
	// secondary uses its own port.
	Seeds []netip.AddrPort
	// SeedsFile lists more of them; it is read again on every round.
	SeedsFile string

	// Networks must contain the addresses in records. Empty means private networks; from a command line also that of this machine.
	Networks []netip.Prefix
	// Names are the full names in the hosts block, each one of the three that belong to the cluster. Empty means all
	// three, and sets ExtraNames.
	Names []string
	// ExtraNames also accepts every other name below the cluster's, such as those of annotated Services.
	ExtraNames bool

	// Publish are servers of this node to publish in the meshes.
	Publish []Publication
	// CA is the file with the CA that servers' certificates chain to. Required with Publish. Without it a server leaves the hosts
	// block as soon as a record lacks it.
	CA string

	// HostsFile receives the block. Default /etc/hosts.
	HostsFile string
	// StateDir holds the lock of the block, its journal, and the addresses accepted last. Default /var/lib/muster;
	// every program that writes the block must use the same.
	StateDir string
	// Status says where to serve status and metrics; the zero value means nowhere.
	Status config.Status
	// Verbosity is klog's: 6 or more logs at debug level.
	Verbosity int

	watch       bool          // watch the hosts file for changes by others; off in fake time
	secretFlags []string      // flags that carried a secret
	instances   *instanceList // nil if seeds were given
	savedSelf   cloud.Self    // the names that the last run saved; used if the cloud does not answer
	selfErr     error         // why savedSelf was used
	allGossip   bool          // the flags are those of kOps 1.35 or older, which runs protokube on every node
}

// Gossip configures one of the two meshes.
type Gossip struct {
	// Protocol is empty for no mesh.
	Protocol cluster.GossipProtocol
	// Listen is the address to listen on. kOps's defaults are any address, port 3999 for the primary and 4000 for the
	// secondary.
	Listen netip.AddrPort
	// Secret is the shared password of all peers of a mesh. kOps uses memberlist without one, so there it is ignored.
	Secret []byte
}

// Publication is a server of this node under one of the cluster's names.
type Publication struct {
	// Name is the full name.
	Name string
	// Addr is where the server is checked; its address, without the port, is published.
	Addr netip.AddrPort
	// Path is the path of the HTTPS check.
	Path string
}

func (c Config) withDefaults() Config {
	if len(c.Networks) == 0 {
		c.Networks = legacy.PrivateNetworks()
	}
	if len(c.Names) == 0 && c.Cluster != "" {
		// The name that every node needs comes first.
		c.Names = []string{kops.APIInternalPrefix + c.Cluster, kops.APIPrefix + c.Cluster, kops.ControllerPrefix + c.Cluster}
		c.ExtraNames = true
	}
	return c
}

// policy returns the policy that decides which records are accepted.
func (c Config) policy() legacy.Policy {
	p := legacy.Policy{Names: c.Names, Networks: c.Networks}
	if c.ExtraNames {
		p.Domain = c.Cluster
	}
	return p
}

// validate returns all errors of a Config that has its defaults, joined.
func (c Config) validate() error {
	var errs []error
	check := func(bad bool, format string, args ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	for flag, g := range map[string]Gossip{"--gossip-protocol": c.Primary, "--gossip-protocol-secondary": c.Secondary} {
		optional := flag == "--gossip-protocol-secondary" && g.Protocol == ""
		check(!optional && g.Protocol != cluster.ProtocolMesh && g.Protocol != cluster.ProtocolMemberlist, "%s %q: want %s or %s", flag, g.Protocol, cluster.ProtocolMesh, cluster.ProtocolMemberlist)
	}
	check(c.Secondary.Protocol != "" && c.Primary.Listen.Port() == c.Secondary.Listen.Port(),
		"--gossip-listen and --gossip-listen-secondary both use port %d; each gossip mesh needs its own port", c.Primary.Listen.Port())
	for _, name := range c.Names {
		check(!cluster.OwnsName(c.Cluster, name), "--names %s: not one of api, api.internal and kops-controller.internal of cluster %s", name, c.Cluster)
	}
	for _, p := range c.Publish {
		check(!slices.Contains(c.Names, p.Name), "--publish %s: not one of the names that this node accepts (%s)", p.Name, strings.Join(c.Names, ", "))
		check(!c.inNetworks(p.Addr.Addr()), "--publish %s=%s: the address is outside the accepted networks, so nodes would reject it (see --networks)", p.Name, p.Addr.Addr())
	}
	check(len(c.Publish) > 0 && c.CA == "", "--publish needs --ca FILE: a server is published only while it presents a certificate from that CA")
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(errs...)
}

func (c Config) inNetworks(a netip.Addr) bool {
	return slices.ContainsFunc(c.Networks, func(p netip.Prefix) bool { return p.Contains(a) })
}

// checkFiles returns errors for unusable files, before anything runs.
func (c Config) checkFiles() error {
	var errs []error
	if info, err := os.Stat(c.HostsFile); err != nil {
		errs = append(errs, fmt.Errorf("--hosts-file: %w", err))
	} else if !info.Mode().IsRegular() {
		errs = append(errs, fmt.Errorf("--hosts-file %s: not a regular file", c.HostsFile))
	}
	if c.SeedsFile != "" {
		if _, err := netaddr.ReadSeeds(c.SeedsFile); err != nil {
			errs = append(errs, fmt.Errorf("--seeds-file: %w", err))
		}
	}
	if err := os.MkdirAll(c.StateDir, 0o755); err != nil {
		errs = append(errs, fmt.Errorf("--state-dir: %w", err))
	}
	return errors.Join(errs...)
}
