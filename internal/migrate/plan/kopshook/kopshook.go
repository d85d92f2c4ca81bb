// Package kopshook adds muster-agent to a kOps manifest and removes it again: two
// fileAssets (the node's configuration, and a script that fetches the program and
// verifies its hash) and a hook (the systemd unit), which nodeup installs on every
// node that the manifest applies to. Where kOps has no addresses for nodes, a boothook
// lets nodeup find the control plane; see [Boothook]. [InstallPeer] puts muster-peer
// into protokube's place by the same means. [PreserveHosts] adds a boothook that keeps kOps's
// hosts block across reboots.
//
// The package is pure. It accesses neither the state store nor nodes; files.go and
// bootscript.go have the contents of the files.
//
// Callers rely on these invariants:
//
//   - every other byte of the manifest stays, and [Uninstall] restores what
//     [Install] was given, byte for byte; a manifest for which that does not hold
//     is refused;
//   - only entries that Muster wrote are replaced or removed; one of the user's
//     with the same name is a [ConflictError];
//   - the files are the same on every node and hold no secret. An agent installed
//     this way has no identity: it adopts the addresses that kOps wrote into the
//     node's hosts file, verifies them against the cluster's own CA, and maintains
//     the block and a local balancer.
package kopshook

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster/spec"
)

// The names of the entries; see also [ownershipMarks].
const (
	configName = "muster-agent-config"
	startName  = "muster-agent-start"
	hookName   = "muster-agent"
)

// Config configures the installed agent.
type Config struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// URL is where nodes download the binary; SHA256 is its hash, 64 lowercase hexadecimal digits. Nothing with another
	// hash is run. Required without Binaries.
	URL, SHA256 string
	// Binaries take the place of URL and SHA256. Each node downloads the one for its CPU architecture.
	Binaries []Binary
	// Servers are addresses of API servers in addition to those that kOps gives a
	// node, such as those of the control-plane nodes behind a load balancer. One
	// that cannot present a valid certificate is not used.
	Servers []netip.Addr
	// FloatingIPs means that Servers outlive their nodes, and that kubelets may read the EndpointSlice of the API. The
	// nodes' own addresses, which it lists, are then standbys.
	FloatingIPs bool
	// CloudInit tells [Boothook] that the groups' images use cloud-init, where their names do not show it.
	CloudInit bool
	// Workers restricts the entries to the role Node, for a manifest that applies to
	// nodes of all roles.
	Workers bool
}

// Validate returns all errors in the downloads and the servers, joined; none contains a secret. [Install] checks
// Cluster, too.
func (c Config) Validate() error {
	errs := c.validateBinaries()
	for _, a := range c.Servers {
		if !a.IsValid() || a.IsLoopback() || a.IsUnspecified() || a.IsMulticast() || a.Zone() != "" {
			errs = append(errs, fmt.Errorf("server %s is not a valid API server address", a))
		}
	}
	return errors.Join(errs...)
}

// Install returns the manifest of a Cluster or an InstanceGroup with muster-agent
// added. An earlier installation is replaced, its [Boothook] included.
func Install(manifest []byte, c Config) ([]byte, error) {
	if c.Cluster == "" {
		return nil, errors.New("no cluster name; muster-agent needs one")
	}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	return reinstall(manifest, AgentEntries(), Uninstall,
		spec.Set(appendPath(fileAssets), c.setNodeRoleIfWorkersOnly(map[string]any{"name": configName, "path": configPath, "content": c.nodeConfig()})),
		spec.Set(appendPath(fileAssets), c.setNodeRoleIfWorkersOnly(map[string]any{"name": startName, "path": startPath, "content": c.startScript()})),
		spec.Set(appendPath(hooks), c.setNodeRoleIfWorkersOnly(map[string]any{"name": hookName, "useRawManifest": true, "manifest": agentUnit()})),
	)
}

// reinstall applies uninstall and then the additions, which write entries. It fails unless another uninstall would undo
// the additions byte for byte.
func reinstall(manifest []byte, entries Entries, uninstall func([]byte) ([]byte, error), additions ...spec.Change) ([]byte, error) {
	if err := entries.Conflict(manifest); err != nil {
		return nil, err
	}
	without, err := uninstall(manifest)
	if err != nil {
		return nil, err
	}
	with, err := spec.Edit(without, additions...)
	if err != nil {
		return nil, err
	}
	back, err := uninstall(with)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(back, without) {
		return nil, errors.New("spec.fileAssets or spec.hooks is formatted so that uninstall could not restore it; if it is an empty list or null, remove it with muster edit")
	}
	return with, nil
}

func (c Config) setNodeRoleIfWorkersOnly(fields map[string]any) map[string]any {
	if c.Workers {
		fields["roles"] = []any{"Node"}
	}
	return fields
}

// appendPath returns the path at which an element is appended to a list in a kOps spec, such as spec.hooks.
func appendPath(list string) spec.Path {
	return spec.Path{{Key: "spec"}, {Key: list}, {List: true, Index: spec.Append}}
}

// Uninstall returns the manifest without what Install and [Boothook] added, if anything.
func Uninstall(manifest []byte) ([]byte, error) {
	without, err := AgentEntries().removeFromManifest(manifest)
	if err != nil {
		return nil, err
	}
	return removeBoothook(without)
}
