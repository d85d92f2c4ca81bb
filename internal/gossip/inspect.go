package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
)

// Expectations describes what a cluster's meshes should contain.
type Expectations struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// Networks contain its addresses. Default legacy.PrivateNetworks, and the report says that they were assumed.
	Networks []netip.Prefix
	// Secret is true if the weave mesh was read with a non-empty secret.
	Secret bool
}

// networks returns the cluster's networks, by default the private address ranges.
func (e Expectations) networks() []netip.Prefix {
	if len(e.Networks) == 0 {
		return legacy.PrivateNetworks()
	}
	return e.Networks
}

func (e Expectations) clusterDNSNames() []string { return (&cluster.Cluster{Name: e.Cluster}).Names() }

// policy returns the rules for accepting gossip records: the cluster's DNS names and networks.
func (e Expectations) policy() legacy.Policy {
	return legacy.Policy{Names: e.clusterDNSNames(), Domain: e.Cluster, Networks: e.networks()}
}

// Inspect reports the records, peers and problems in the peers' states (views); "unknown" without any. It is pure.
func Inspect(e Expectations, views []View, failed []Failure, now time.Time) Report {
	r := Report{
		Cluster: e.Cluster, Networks: e.networks(), NetworksAssumed: len(e.Networks) == 0,
		// Lists are never null in JSON.
		Meshes: []Mesh{}, Asked: []VisitedPeer{}, Unreadable: []UnreadablePeer{}, Records: []Record{},
		Peers: []SeenPeer{}, Ties: []Tie{}, Differences: []Difference{}, Findings: []Finding{},
	}
	for _, f := range failed {
		r.Unreadable = append(r.Unreadable, UnreadablePeer{f.Mesh, f.Addr, f.Err.Error()})
	}
	newest := make(map[Mesh][]legacy.Entry)
	for _, o := range []Mesh{Weave, Memberlist} {
		seen := slices.DeleteFunc(slices.Clone(views), func(v View) bool { return v.Mesh != o })
		if len(seen) == 0 {
			continue
		}
		r.Meshes = append(r.Meshes, o)
		for _, v := range seen {
			r.Asked = append(r.Asked, VisitedPeer{o, v.Addr, v.Node, len(v.State), len(v.Peers)})
		}
		newest[o] = mergeViews(seen)
		r.Records = append(r.Records, reportRecords(e, o, newest[o], seen, now)...)
		r.Peers = append(r.Peers, mergePeers(o, seen)...)
		r.Ties = append(r.Ties, findTies(o, seen)...)
	}
	if len(r.Meshes) == 2 {
		r.Differences = compareMeshes(newest[Weave], newest[Memberlist])
	}
	r.Findings = findings(e, r, now)
	r.Verdict = summarizeAPIAddresses(e, r)
	return r
}

// Newest merges the views of a mesh as a peer would: the greatest version of each key, ordered by key.
func Newest(views []View, o Mesh) []legacy.Entry {
	return mergeViews(slices.DeleteFunc(slices.Clone(views), func(v View) bool { return v.Mesh != o }))
}

// mergeViews merges the gossip records read from several peers as a peer would: the greatest version of each key.
func mergeViews(views []View) []legacy.Entry {
	current := make(map[string]legacy.Entry)
	for _, v := range views {
		for _, e := range v.State {
			if old, ok := current[e.Key]; !ok || e.Version > old.Version {
				current[e.Key] = e
			}
		}
	}
	var entries []legacy.Entry
	for _, k := range slices.Sorted(maps.Keys(current)) {
		entries = append(entries, current[k])
	}
	return entries
}

// reportRecords returns a report row for each gossip record: whether it is accepted, and which peers (views) have it.
func reportRecords(e Expectations, o Mesh, entries []legacy.Entry, views []View, now time.Time) []Record {
	verdicts, _ := e.policy().Evaluate(nil, entries, now)
	out := make([]Record, len(entries))
	for i, v := range verdicts {
		entry := entries[i]
		rec := Record{
			Mesh: o, Key: sanitize(entry.Key, maxName), Name: sanitize(v.Name, maxName), Type: sanitize(v.Type, maxName), Addresses: []string{}, PresentOn: []string{},
			Version: entry.Version, Written: versionTime(entry.Version, now), Tombstone: entry.Tombstone,
			Accepted: v.Accepted, Why: sanitize(v.Why, 4096),
		}
		switch {
		case entry.Value == "":
		case v.Type == legacy.TypeA || v.Type == legacy.TypeAAAA:
			rec.Addresses = strings.Split(sanitize(entry.Value, 4096), ",")
		default:
			rec.Value = sanitize(entry.Value, maxName)
		}
		for _, view := range views {
			if slices.Contains(view.State, entry) {
				rec.PresentOn = append(rec.PresentOn, view.Node)
			} else {
				rec.MissingOn = append(rec.MissingOn, view.Node)
			}
		}
		out[i] = rec
	}
	return out
}

// maxName bounds names read from a mesh, in bytes.
const maxName = 256

// sanitize makes foreign text safe to print: it truncates it to about limit bytes and replaces control characters, which
// could move a terminal's cursor or forge a line.
func sanitize(s string, limit int) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, humanize.Clip(s, limit))
}

// isUnbeatableVersion reports whether a version cannot be a clock reading: it is more than a century ahead.
func isUnbeatableVersion(version uint64, now time.Time) bool {
	return version > uint64(max(now.Unix(), 0))+100*365*24*3600
}

// versionTime reads a gossip record's version as Unix seconds; nil if it cannot be a clock reading.
func versionTime(version uint64, now time.Time) *time.Time {
	if version == 0 || version > math.MaxInt64 || isUnbeatableVersion(version, now) {
		return nil
	}
	t := time.Unix(int64(version), 0).UTC()
	return &t
}

// mergePeers returns every peer once. A peer's view of itself takes precedence; between two views of a third peer the
// healthier state wins, because a connected peer knows best.
func mergePeers(o Mesh, views []View) []SeenPeer {
	rank := func(v View, p Peer) int {
		if p.ID == v.NodeID {
			return -1
		}
		return slices.Index([]PeerState{Connected, Alive, Reachable, Left, Suspect, Unreachable, Dead}, p.State)
	}
	best, ranks := make(map[string]Peer), make(map[string]int)
	label := make(map[string]string)
	for _, v := range views {
		for _, p := range v.Peers {
			if label[p.ID] == "" || p.NickName != "" {
				label[p.ID] = p.Label()
			}
			old, known := best[p.ID]
			if !known || rank(v, p) < ranks[p.ID] {
				p.Addr, p.NickName = cmp.Or(p.Addr, old.Addr), cmp.Or(p.NickName, old.NickName)
				best[p.ID], ranks[p.ID] = p, rank(v, p)
			}
		}
	}
	return seenPeers(o, best, label)
}

// seenPeers converts the peers of a mesh to sorted report rows. label maps a peer's ID to its display name.
func seenPeers(o Mesh, peers map[string]Peer, label map[string]string) []SeenPeer {
	var out []SeenPeer
	for _, p := range peers {
		s := SeenPeer{Mesh: o, ID: p.ID, NickName: p.NickName, State: p.State}
		if p.Addr.IsValid() {
			s.Address = p.Addr.String()
		}
		for _, l := range p.Links {
			s.ConnectedTo = append(s.ConnectedTo, cmp.Or(label[l], l))
		}
		slices.Sort(s.ConnectedTo)
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b SeenPeer) int {
		return cmp.Or(strings.Compare(a.Label(), b.Label()), strings.Compare(a.ID, b.ID))
	})
	return out
}

// findTies returns the gossip records that have several values with one version, on one peer (view) or between peers.
func findTies(o Mesh, views []View) []Tie {
	type at struct {
		key     string
		version uint64
	}
	values := make(map[at][]string)
	add := func(e legacy.Entry) {
		k, text := at{e.Key, e.Version}, valueText(e.Record)
		if !slices.Contains(values[k], text) {
			values[k] = append(values[k], text)
		}
	}
	for _, v := range views {
		for _, e := range v.State {
			add(e)
		}
		for _, t := range v.Ties {
			add(t.Local)
			add(t.Remote)
		}
	}
	var out []Tie
	for k, texts := range values {
		if len(texts) > 1 {
			slices.Sort(texts)
			out = append(out, Tie{o, sanitize(k.key, maxName), k.version, texts})
		}
	}
	slices.SortFunc(out, func(a, b Tie) int {
		return cmp.Or(strings.Compare(a.Key, b.Key), cmp.Compare(a.Version, b.Version))
	})
	return out
}

// valueText returns a gossip record's value for display: the sanitized value, "withdrawn" or "empty".
func valueText(r legacy.Record) string {
	switch {
	case r.Tombstone:
		return "withdrawn"
	case r.Value == "":
		return "empty"
	}
	return sanitize(r.Value, maxName)
}

// compareMeshes returns the gossip records whose values differ between the two meshes.
func compareMeshes(weave, memberlist []legacy.Entry) []Difference {
	live := func(r *legacy.Record) string {
		if r == nil || r.Tombstone {
			return ""
		}
		return sanitize(r.Value, maxName)
	}
	out := []Difference{}
	for _, d := range legacy.Compare(weave, memberlist) {
		out = append(out, Difference{sanitize(d.Key, maxName), live(d.Primary), live(d.Secondary)})
	}
	return out
}

// apiName is the name that kubelets connect to.
func (e Expectations) apiName() string { return e.clusterDNSNames()[1] }

// summarizeAPIAddresses returns the report's one-line verdict: the API server addresses that the meshes give to nodes.
func summarizeAPIAddresses(e Expectations, r Report) string {
	if len(r.Meshes) == 0 {
		return "unknown: no peer could be read"
	}
	byValue := make(map[string][]Mesh)
	for _, o := range r.Meshes {
		byValue[acceptedAPIAddrs(e, r, o)] = append(byValue[acceptedAPIAddrs(e, r, o)], o)
	}
	var parts []string
	for _, value := range slices.Sorted(maps.Keys(byValue)) {
		where := ""
		if len(byValue) > 1 {
			where = fmt.Sprintf(" in %s", byValue[value][0])
		}
		if value == "" {
			parts = append(parts, fmt.Sprintf("%s has no acceptable address%s", e.apiName(), where))
			continue
		}
		parts = append(parts, fmt.Sprintf("%s is %s%s", e.apiName(), value, where))
	}
	return strings.Join(parts, "; ")
}

// acceptedAPIAddrs returns the accepted addresses of the API server's DNS name in mesh o, separated by commas.
func acceptedAPIAddrs(e Expectations, r Report, o Mesh) string {
	var addrs []string
	for _, rec := range r.Records {
		if rec.Mesh == o && rec.Accepted && rec.Name == e.apiName() {
			for _, a := range rec.Addresses {
				if isInClusterNetworks(e, a) {
					addrs = append(addrs, a)
				}
			}
		}
	}
	return strings.Join(addrs, ",")
}

func isInClusterNetworks(e Expectations, text string) bool {
	a, err := netip.ParseAddr(text)
	return err == nil && networksContain(e.networks(), a)
}
