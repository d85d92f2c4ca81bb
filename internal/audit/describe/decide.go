package describe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// modeDecision is a DNS mode and the reasons for it.
type modeDecision struct {
	dnsMode string
	why     string
	release kops.Release
	known   bool // whether release is known
}

// determineDNSMode returns the DNS mode that an audit derives from the nodes and launch templates. If their kOps
// version is unknown, the mode is known only if it is the same under all releases.
func determineDNSMode(f Facts) modeDecision {
	reasons := []string{"dns.type " + cmp.Or(string(f.Spec.DNSType), "not set")}
	if cluster.IsGossipName(f.Spec.Name) {
		reasons = append([]string{"name ends in .k8s.local"}, reasons...)
	}
	if !f.Spec.UsesNoneDNS() && cluster.IsGossipName(f.Spec.Name) {
		reasons = append(reasons, describeAPILoadBalancer(f.Spec))
	}
	in := audit.Input{Spec: f.Spec, Version: f.KopsVersion, Cloud: f.Seen, Store: &audit.Store{NodeConfigs: map[string]audit.NodeConfig{}}}
	for group, c := range f.NodeConfigs {
		in.Store.NodeConfigs[group] = audit.NodeConfig{Hash: c.Hash, Gossip: c.Gossip}
	}
	release, from := in.AppliedRelease()
	d := modeDecision{dnsMode: string(in.DNSMode()), release: release, known: from != ""}
	if d.known {
		reasons = append(reasons, from)
	}
	d.why = strings.Join(reasons, ", ")
	if before := in.DNSModeBefore136(); before != "" {
		d.why += fmt.Sprintf("; %s with kOps %s, %s with kOps %s", before, kops.LastGossipOnlyRelease, f.Spec.DNSMode(kops.MigrationRelease), kops.MigrationRelease)
		d.dnsMode = unknown
	}
	return d
}

func describeAPILoadBalancer(spec *cluster.Cluster) string {
	lb := spec.API.LoadBalancer
	switch {
	case lb == nil:
		return "no load balancer"
	case spec.Cloud == cluster.AWS:
		return "load balancer class " + cmp.Or(string(lb.Class), string(cluster.LoadBalancerClassic))
	}
	return "load balancer"
}

// deadlineText describes when kOps stops supporting the cluster's DNS mode; empty if it does not.
func deadlineText(spec *cluster.Cluster) string {
	if spec.UsesNoneDNS() || !cluster.IsGossipName(spec.Name) {
		return ""
	}
	return fmt.Sprintf("kOps %s does not support gossip; only kOps %s can migrate the cluster", kops.FirstReleaseWithoutGossip, kops.MigrationRelease)
}

// Permission is the summary of a role's permissions.
type Permission struct {
	Role  string         `json:"role"`
	Roles []cluster.Role `json:"roles"`
	// Breadth is narrow if everything that the role has is needed, broad if not, or
	// unknown.
	Breadth string `json:"breadth"`
	Line    string `json:"line"`
	// Excess is what the role has without need, or wider than needed.
	Excess []string `json:"excess"`
}

// summarizeRole compares what a role has with what its nodes need.
func summarizeRole(r cloud.Role, f Facts, d modeDecision) Permission {
	out := Permission{Role: r.Name, Roles: r.Roles, Breadth: unknown, Excess: []string{}}
	terms := iam.Facts{Cluster: f.Spec.Name, DNSMode: cluster.DNSMode(d.dnsMode), Release: d.release, Spec: f.Permissions, Seen: f.Seen}.Terms(r)
	if !d.known || terms.Validate() != nil {
		out.Line = formatPolicyOrBindingCount(r) + "; it is unknown which permissions the nodes need in this DNS mode"
		return out
	}
	c, err := iam.CompareRole(f.Spec.Cloud, r, terms)
	if err != nil {
		out.Line = "a policy is unreadable: " + err.Error()
		return out
	}
	out.Breadth = "narrow"
	var idle, wider []string
	unclear := 0
	for _, h := range c.Grants {
		switch h.Necessity {
		case iam.Excess:
			idle = append(idle, h.What)
		case iam.Wider:
			wider = append(wider, h.What)
		case iam.Unclear, iam.Unknown:
			unclear++
		}
	}
	if out.Excess = append(out.Excess, slices.Concat(idle, wider)...); len(out.Excess) > 0 {
		out.Breadth = "broad"
		slices.Sort(out.Excess)
	}
	unreadable := slices.ContainsFunc(f.Seen.Gaps, func(g cloud.Gap) bool { return g.What == cloud.GapPermissions && g.Subject == r.Name })
	if out.Breadth == "narrow" && (unclear > 0 || unreadable) {
		out.Breadth = unknown
	}
	out.Line = formatPolicyOrBindingCount(r) + describeExcessPermissions(idle, wider, unclear)
	return out
}

func formatPolicyOrBindingCount(r cloud.Role) string {
	n := len(r.Policies) + len(r.Managed) + len(r.Bindings)
	what := map[string]string{cloud.KindPolicy: "policy", cloud.KindBinding: "binding", cloud.KindToken: "token"}[r.Kind]
	return fmt.Sprintf("%d %s", n, pluralizeUnlessOne(n, what))
}

func pluralizeUnlessOne(n int, word string) string {
	if n == 1 {
		return word
	}
	if s, ok := strings.CutSuffix(word, "y"); ok {
		return s + "ies"
	}
	return word + "s"
}

// describeExcessPermissions returns ", 2 not needed: ..." and the like, to append to a line about a role.
func describeExcessPermissions(idle, wider []string, unclear int) string {
	var b strings.Builder
	for _, part := range []struct {
		text string
		all  []string
	}{{"not needed", idle}, {"wider than needed", wider}} {
		if len(part.all) == 0 {
			continue
		}
		const show = 3
		fmt.Fprintf(&b, ", %d %s: %s", len(part.all), part.text, strings.Join(part.all[:min(show, len(part.all))], ", "))
		if len(part.all) > show {
			fmt.Fprintf(&b, " and %d more", len(part.all)-show)
		}
	}
	if unclear > 0 {
		fmt.Fprintf(&b, ", %d unclear", unclear)
	}
	if b.Len() == 0 {
		return ", all permissions needed"
	}
	return b.String()
}

func hasFailedReadOfKind(gaps []cloud.Gap, what string) bool {
	return slices.ContainsFunc(gaps, func(g cloud.Gap) bool { return g.What == what })
}
