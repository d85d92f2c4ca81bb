package gossip

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// NodePrefix begins the node names that Muster uses to read a mesh.
const NodePrefix = "muster-gossip-"

// isCommand reports whether a peer is a muster gossip command, and so no part of the cluster.
func isCommand(nickName string) bool { return strings.HasPrefix(nickName, NodePrefix) }

// findings returns the problems in a report's gossip records and peers, worst first.
func findings(e Expectations, r Report, now time.Time) []Finding {
	out := []Finding{}
	add := func(code string, s Severity, o Mesh, format string, args ...any) {
		out = append(out, Finding{code, s, o, fmt.Sprintf(format, args...)})
	}
	for _, u := range r.Unreadable {
		add(CodeUnread, Medium, u.Mesh, "cannot read %s: %s", u.Address, u.Error)
	}
	for _, o := range r.Meshes {
		switch {
		case o == Memberlist:
			add(CodeNotEncrypted, High, o, "no encryption and no secret: anyone who can reach port %d can change %s", o.Port(), e.apiName())
		case !e.Secret:
			add(CodeNoPassword, High, o, "no gossip secret: anyone who can reach port %d can change %s", o.Port(), e.apiName())
		}
		if acceptedAPIAddrs(e, r, o) == "" {
			add(CodeNoAPI, High, o, "%s has no acceptable address: a node that boots now finds no API server in this mesh", e.apiName())
		}
		if !slices.ContainsFunc(r.Records, func(rec Record) bool {
			return rec.Mesh == o && rec.Key == legacy.MarkerKey && rec.Value == legacy.MarkerValue && !rec.Tombstone
		}) {
			add(CodeNoMarker, Medium, o, "the zone marker %s is missing, so dns-controller publishes nothing; check that protokube is running", legacy.MarkerKey)
		}
	}
	for _, rec := range r.Records {
		addFindingsForRecord(e, rec, now, add)
	}
	for _, t := range r.Ties {
		add(CodeTie, Medium, t.Mesh, "%s has two values with version %d (%s): peers disagree until the record is written again", t.Key, t.Version, strings.Join(t.Values, " and "))
	}
	for _, d := range r.Differences {
		add(CodeMeshesDiffer, Medium, "", "%s is %s in weave, but %s in kops-memberlist; kOps reads only the primary mesh", d.Key, textOrNothing(d.Weave), textOrNothing(d.Memberlist))
	}
	for _, p := range r.Peers {
		if p.State.Gone() && !isCommand(p.NickName) {
			add(CodeDeadPeer, Medium, p.Mesh, "%s is %s: it is still a known peer, but no other peer can reach it", p.Label(), p.State)
		}
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return cmp.Compare(severityRank(a.Severity), severityRank(b.Severity)) })
	return out
}

// severityRank returns a sort key, which is lowest for the worst severity.
func severityRank(s Severity) int { return slices.Index([]Severity{High, Medium, Info}, s) }

// textOrNothing returns s, or the word "nothing" if s is empty.
func textOrNothing(s string) string {
	return cmp.Or(s, "nothing")
}

// addFindingsForRecord calls add with the code, severity, mesh and message of each problem of one gossip record.
func addFindingsForRecord(e Expectations, rec Record, now time.Time, add func(string, Severity, Mesh, string, ...any)) {
	ours := slices.Contains(e.clusterDNSNames(), rec.Name)
	address := rec.Type == legacy.TypeA || rec.Type == legacy.TypeAAAA
	switch {
	case isUnbeatableVersion(rec.Version, now):
		add(CodeUnbeatable, High, rec.Mesh, "%s has version %d, which no writer can exceed; to remove the record, stop all peers at the same time", rec.Key, rec.Version)
	case rec.Version > uint64(now.Add(legacy.MaxAhead).Unix()):
		add(CodeFuture, Medium, rec.Mesh, "%s: %s; until that time, a writer with a correct clock cannot replace the record", rec.Key, rec.Why)
	}
	if len(rec.MissingOn) > 0 {
		add(CodePeersDiffer, Medium, rec.Mesh, "%s: this value with version %d is on %s, but not on %s", rec.Key, rec.Version, strings.Join(rec.PresentOn, ", "), strings.Join(rec.MissingOn, ", "))
	}
	switch {
	case rec.Name == "":
		add(CodeMalformed, Info, rec.Mesh, "%s: nodes ignore the record", rec.Why)
	case rec.Tombstone && ours && address:
		add(CodeWithdrawn, Medium, rec.Mesh, "%s (%s) was withdrawn: running nodes keep its addresses, but a node that boots finds none", rec.Name, rec.Type)
	case rec.Tombstone || !address:
		// A tombstone of another name is how this protocol deletes.
	case !ours && strings.HasSuffix(rec.Name, "."+e.Cluster):
		add(CodeExtraName, Info, rec.Mesh, "%s is an additional name of the cluster, such as an annotated Service's; nodes have it in their hosts files", rec.Name)
	case !ours && !strings.HasSuffix(rec.Name, "."+legacy.Zone):
		add(CodeForeignName, Info, rec.Mesh, "%s does not belong to %s or any other gossip cluster: nodes ignore it", rec.Name, e.Cluster)
	case !ours:
		add(CodeForeignName, Medium, rec.Mesh, "%s does not belong to %s, but protokube writes it to every node's hosts file", rec.Name, e.Cluster)
	}
	if ours && address && !rec.Tombstone {
		if outside := outsideNetworks(e, rec.Addresses); len(outside) > 0 {
			add(CodeForeignAddress, High, rec.Mesh, "%s points to %s, outside the cluster's networks, but protokube writes it to every node's hosts file", rec.Name, strings.Join(outside, ", "))
		}
	}
}

// outsideNetworks returns the addresses outside the cluster's networks.
func outsideNetworks(e Expectations, addrs []string) (out []string) {
	for _, text := range addrs {
		a, err := netip.ParseAddr(text)
		if err == nil && !networksContain(e.networks(), a) {
			out = append(out, text)
		}
	}
	return out
}
