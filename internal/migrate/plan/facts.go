package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Fact is one observation that a plan depends on. Value is for display, Digest for comparison.
type Fact struct {
	Subject string `json:"subject"` // a group, a load balancer, a role, or the cluster
	What    string `json:"what"`
	Value   string `json:"value"`
	Digest  string `json:"digest"`
	// Description is the full content, for display, where Value only identifies it. Digest covers it.
	Description []string `json:"says,omitempty"`
	// Content is a digest of a stored spec's normalized content, so that a run can resume once someone else's edit is
	// undone. Only journals have it.
	Content string `json:"content,omitempty"`
}

// newFact returns an observation that a plan rests on. Its digest, which detects changes, covers of, or else value.
func newFact(subject, what, value string, of ...any) Fact {
	if len(of) == 0 {
		of = []any{value}
	}
	data, err := json.Marshal(of)
	if err != nil {
		data = []byte(fmt.Sprint(of...))
	}
	return Fact{Subject: subject, What: what, Value: value, Digest: digest(data)}
}

func digest(data []byte) (sha256Hex string) {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// SpecFact is Fact.What of the spec itself.
const SpecFact = "spec"

// Other values of Fact.What.
const (
	versionFact      = "kOps version" // that last updated the cluster
	templateFact     = "launch template"
	bootPathFact     = "boot path"
	loadBalancerFact = "load balancer"
)

// SpecFacts returns the manifest's digest and the kOps version, which a plan made from the spec alone rests on.
func SpecFacts(name string, manifest []byte, kopsVersion string) []Fact {
	d := digest(manifest)
	return []Fact{
		newFact(name, SpecFact, d[:12], d),
		newFact(name, versionFact, kopsVersion),
	}
}

// Stored is what the state store holds apart from the spec.
type Stored struct {
	// Rendered holds, by group, whether the node configuration that kOps last wrote
	// is for DNS type None. A missing group is not known.
	Rendered map[string]bool
	// Served holds, by group, whether that configuration is one that kops-controller serves.
	Served map[string]bool
	// Controller says whether the dns-controller add-on has any content; empty is
	// unknown.
	Controller cloud.Answer
	// CiliumEtcd says that workers' Cilium needs the etcd on the control plane, which they reach by the load balancer, too.
	CiliumEtcd bool
}

// Facts returns what a plan made from an observation rests on: everything that may
// change its result, and nothing that autoscaling changes every day.
func Facts(name string, manifest []byte, kopsVersion string, stored Stored, o *cloud.Observation) []Fact {
	manifest = withoutPins(manifest)
	all := SpecFacts(name, manifest, kopsVersion)
	all[0].Content = contentDigest(manifest)
	for _, g := range o.Groups {
		t := g.Template
		all = append(all,
			newFact(g.Name, templateFact, "version "+t.Version, t.ID, t.Version, t.Hash),
			newFact(g.Name, bootPathFact, string(bootconfig.PathOfRole(t.Boot, g.Role, !stored.Rendered[g.Name])), t.Boot),
			newFact(g.Name, "generations", describeGenerations(g)))
		if none, ok := stored.Rendered[g.Name]; ok {
			all = append(all, newFact(g.Name, "rendered for None", fmt.Sprint(none)))
		}
	}
	for _, lb := range o.LoadBalancers {
		ports := lists.Map(lb.Listeners, func(l cloud.Listener) string { return fmt.Sprint(l.Port) })
		all = append(all,
			newFact(lb.Name, loadBalancerFact, lb.Class+" "+lb.Scheme, lb.ID, lb.Class, lb.Scheme),
			newFact(lb.Name, "addresses", fmt.Sprint(lb.Addresses)),
			newFact(lb.Name, "listeners", strings.Join(ports, " ")))
	}
	for _, r := range o.Roles {
		d := digest([]byte(fmt.Sprint(r.Policies, r.Bindings, r.Managed))) // fmt sorts map keys
		may := newFact(r.Name, "permissions", d[:12], d)
		may.Description = iam.DescribeRole(r)
		all = append(all, may)
	}
	all = append(all,
		newFact(name, "dns-controller", string(stored.Controller)),
		newFact(name, "gossip ports open to workers", string(o.Network.Allows(cloud.PartyWorkers, cloud.PartyControlPlane, "tcp", kops.ProtokubeWeavePort))))
	return all
}

// describeGenerations lists the kinds of running instances in a group, such as "new" and "old (gossip)".
func describeGenerations(g cloud.Group) string {
	var names []string
	for _, i := range g.Living() {
		if g.Karpenter && i.Generation == cloud.GenerationNew {
			continue // it scales from and to zero at any time
		}
		n := string(i.Generation)
		if i.Generation != cloud.GenerationNew && i.Boot != nil {
			n += " (" + string(bootconfig.Path(i.Boot)) + ")"
		}
		if !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// Changed describes the differences between the facts that a plan was made from and
// current ones, one line each.
func Changed(then, now []Fact) (lines []string) {
	// Subjects may share a name, as kOps's classic load balancer and the network one that takes its place do.
	then, now = subtractFacts(then, now), subtractFacts(now, then)
	find := func(in []Fact, f Fact) int {
		return slices.IndexFunc(in, func(g Fact) bool { return g.Subject == f.Subject && g.What == f.What })
	}
	line := func(f Fact, was, is string) {
		lines = append(lines, fmt.Sprintf("%s   %s   %s -> %s", f.Subject, f.What, was, is))
	}
	for _, f := range then {
		switch i := find(now, f); {
		case i < 0:
			line(f, f.Value, "gone")
		case f.Content != "" && now[i].Content == f.Content:
		case now[i].Value == f.Value:
			line(f, f.Value, now[i].Value+", with other contents")
		default:
			line(f, f.Value, now[i].Value)
		}
	}
	for _, f := range now {
		if find(then, f) < 0 {
			line(f, "not there", f.Value)
		}
	}
	return lines
}

// subtractFacts returns the multiset difference of facts and others.
func subtractFacts(facts, others []Fact) (left []Fact) {
	count := make(map[[3]string]int)
	for _, f := range others {
		count[[3]string{f.Subject, f.What, f.Digest}]++
	}
	for _, f := range facts {
		key := [3]string{f.Subject, f.What, f.Digest}
		if count[key]--; count[key] < 0 {
			left = append(left, f)
		}
	}
	return left
}
