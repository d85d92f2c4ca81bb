package cmdflags

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/kops"
)

var errNoPeers = errors.New("the cluster name or the list of peers is missing")

// NodeFiles is the input of an audit that can be collected only on nodes.
type NodeFiles struct {
	cluster string // the cluster that the gossip records belong to
	mesh    map[string][]netip.Addr
	hosts   map[string][]byte // texts by instance
}

// ReadNodeFiles reads the gossip report of --gossip, and the copies of nodes' /etc/hosts that --hosts names.
func (f Audit) ReadNodeFiles(ctx context.Context, s console.Streams) (n NodeFiles, err error) {
	if f.Gossip != "" {
		data, err := s.ReadText(ctx, f.Gossip)
		if err != nil {
			return n, console.Usagef("cannot read the file of --gossip: %w", err)
		}
		if n.cluster, n.mesh, err = parseInspection(data); err != nil {
			return n, console.Usagef("%s is not the output of muster gossip inspect -o json: %w", console.InputName(f.Gossip), err)
		}
	}
	n.hosts = make(map[string][]byte)
	for _, arg := range f.Hosts {
		instance, file, ok := strings.Cut(arg, "=")
		if !ok || instance == "" || file == "" {
			return n, console.Usagef("--hosts %q: want INSTANCE=FILE, such as i-0123=hosts.txt", arg)
		}
		if n.hosts[instance] != nil {
			return n, console.Usagef("--hosts names instance %q twice", instance)
		}
		data, err := s.ReadText(ctx, file)
		if err != nil {
			return n, console.Usagef("cannot read the hosts file of %s: %w", instance, err)
		}
		if !isHostsFile(data) {
			return n, console.Usagef("--hosts %s: %s is not a hosts file: no line has an address and a name; copy the node's /etc/hosts again", instance, console.InputName(file))
		}
		n.hosts[instance] = data
	}
	return n, nil
}

// parseInspection returns the addresses by name in a [gossip.Report], and its cluster.
func parseInspection(data []byte) (cluster string, mesh map[string][]netip.Addr, err error) {
	var r gossip.Report
	if err := json.NewDecoder(bytes.NewReader(data)).Decode(&r); err != nil {
		return "", nil, err
	}
	if r.Cluster == "" || len(r.Asked) == 0 {
		return "", nil, errNoPeers
	}
	mesh = make(map[string][]netip.Addr)
	for _, rec := range r.Records {
		if rec.Tombstone || rec.Type != legacy.TypeA && rec.Type != legacy.TypeAAAA {
			continue // protokube writes addresses only
		}
		addrs := mesh[rec.Name]
		for _, text := range rec.Addresses {
			if a, err := netip.ParseAddr(text); err == nil && !slices.Contains(addrs, a) {
				addrs = append(addrs, a)
			}
		}
		mesh[rec.Name] = addrs
	}
	return r.Cluster, mesh, nil
}

// AddTo adds the gossip records and hosts files to an audit's input. It fails if they are of another cluster or node.
func (n NodeFiles) AddTo(in *audit.Input) error {
	if n.cluster != "" && n.cluster != in.Spec.Name {
		return console.Usagef("--gossip: the file is from cluster %s, not %s", n.cluster, in.Spec.Name)
	}
	in.Mesh = n.mesh
	for _, id := range slices.Sorted(maps.Keys(n.hosts)) {
		if err := checkOrigin(n.hosts[id], id, in); err != nil {
			return err
		}
		if in.Hosts == nil {
			in.Hosts = make(map[string]audit.HostsFile)
		}
		in.Hosts[id] = readHosts(n.hosts[id], kops.APIInternalPrefix+in.Spec.Name)
	}
	return nil
}
