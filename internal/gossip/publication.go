package gossip

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// Publication is the addresses to publish for a name, or its withdrawal.
type Publication struct {
	// Name is fully qualified, one of the three names of a cluster.
	Name string
	// Addrs are its new addresses; none withdraws the name.
	Addrs []netip.Addr
}

// Check refuses a name that is not the cluster's, an empty list, and addresses that no server can have or that are
// outside the cluster's networks. Errors are *UnsafeError.
func (p Publication) Check(e Expectations) error {
	if err := e.CheckName(p.Name); err != nil {
		return err
	}
	if len(p.Addrs) == 0 {
		return unsafef("publish %s: an empty list would leave nodes without an address; pass at least one", p.Name)
	}
	for _, a := range p.Addrs {
		if a.IsUnspecified() || a.IsMulticast() || a.Zone() != "" {
			return unsafef("publish %s: %s is not a valid server address", p.Name, a)
		}
		if !networksContain(e.networks(), a) {
			return unsafef("publish %s: %s is outside the cluster's networks (%s); if the address is right, add its network with --network", p.Name, a, lists.Join(e.networks(), netip.Prefix.String))
		}
	}
	return nil
}

// CheckName refuses names that are not the cluster's.
func (e Expectations) CheckName(name string) error {
	if cluster.OwnsName(e.Cluster, name) {
		return nil
	}
	hint := ""
	if full := name + "." + e.Cluster; cluster.OwnsName(e.Cluster, full) {
		hint = "; did you mean " + full + "?"
	}
	return unsafef("%s is not a name of %s (%s)%s", name, e.Cluster, strings.Join(e.clusterDNSNames(), ", "), hint)
}

// Change is one record before and after.
type Change struct {
	Mesh Mesh   `json:"overlay"`
	Key  string `json:"key"`
	// From and To are display values: addresses, "withdrawn", or "nothing" if there is no record.
	From        string `json:"from"`
	To          string `json:"to"`
	FromVersion uint64 `json:"fromVersion,omitempty"`
	// Version is that of the write; if others write meanwhile, it is a little greater.
	Version uint64 `json:"version"`
	// Same says that the record has the value already, and stays as it is.
	Same bool `json:"same,omitempty"`

	value     string
	tombstone bool
}

// isAppliedIn reports whether gossip record r has the value or the tombstone that c writes.
func (c Change) isAppliedIn(r legacy.Record) bool {
	return r.Value == c.value && r.Tombstone == c.tombstone
}

// Changes returns what the publication would write to a mesh with the given state. An address family without addresses
// in the publication keeps its record, which kept lists. A withdrawal covers the records of both families.
func (p Publication) Changes(o Mesh, state []legacy.Entry, now time.Time) (changes []Change, kept []string, err error) {
	current := make(map[string]legacy.Record)
	for _, e := range state {
		current[e.Key] = e.Record
	}
	for _, typ := range []string{legacy.TypeA, legacy.TypeAAAA} {
		var addrs []netip.Addr
		for _, a := range p.Addrs {
			if (a.Unmap().Is4()) == (typ == legacy.TypeA) {
				addrs = append(addrs, a.Unmap())
			}
		}
		key := legacy.Key{Zone: legacy.Zone, Type: typ, Name: strings.ToLower(strings.TrimSuffix(p.Name, "."))}.String()
		r, known := current[key]
		live := known && !r.Tombstone
		switch {
		case len(addrs) == 0 && len(p.Addrs) > 0:
			if live {
				kept = append(kept, fmt.Sprintf("%s %s", typ, valueText(r)))
			}
			continue
		case len(p.Addrs) == 0 && !live:
			continue // withdrawn already
		case r.Version == math.MaxUint64:
			return nil, nil, fmt.Errorf("write %s in %s: %w; to remove the record, stop all peers at the same time", key, o, legacy.ErrMaxVersion)
		}
		c := Change{Mesh: o, Key: key, From: "nothing", FromVersion: r.Version, Version: uint64(max(now.Unix(), 0)), value: legacy.FormatAddrs(addrs), tombstone: len(addrs) == 0}
		if known {
			c.From, c.Version = valueText(r), max(c.Version, r.Version+1)
		}
		c.To = valueText(legacy.Record{Value: c.value, Tombstone: c.tombstone})
		if known && c.isAppliedIn(r) {
			c.Same, c.Version = true, r.Version
		}
		changes = append(changes, c)
	}
	return changes, kept, nil
}

// classifyPeers returns the peers that may read a name, and the dns-controllers. Peers that are gone, and Muster's own, are
// left out.
func classifyPeers(peers []Peer) (nodes, controllers []string) {
	for _, p := range peers {
		switch {
		case p.State.Gone() || p.State == Left || isCommand(p.NickName):
		case strings.HasPrefix(p.NickName, "dns-controller."):
			controllers = append(controllers, p.NickName)
		default:
			nodes = append(nodes, p.Label())
		}
	}
	return nodes, controllers
}

// CheckWithdrawal refuses to withdraw a name that nodes depend on, with an *UnsafeError. A mesh has one value per name:
// an earlier value was overwritten and does not return by itself.
func CheckWithdrawal(name string, changes []Change, views []View) error {
	if len(changes) == 0 {
		return nil
	}
	var peers []Peer
	for _, v := range views {
		peers = append(peers, v.Peers...)
	}
	nodes, controllers := classifyPeers(peers)
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	controller := "no dns-controller is in the gossip mesh to publish it again"
	if len(controllers) > 0 {
		controller = controllers[0] + " publishes it again only when its pods change or it restarts"
	}
	return unsafef("withdraw %s: the mesh has %s, and a node that boots would find no address for the name; %s. "+
		"To withdraw anyway, pass --force. To undo a published record safely, stop any publish --hold and restart the Deployment kube-system/dns-controller",
		name, humanize.Count(len(nodes), "node"), controller)
}
