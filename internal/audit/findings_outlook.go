package audit

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// Stage is a change of the cluster that a finding can block.
type Stage string

// The stages, in the order in which a cluster reaches them.
const (
	Nothing   Stage = "nothing"
	NewNodes  Stage = "new-nodes" // every node that is replaced or added
	ToHybrid  Stage = "to-hybrid" // kOps 1.36 and the migration to hybrid
	ToNone    Stage = "to-none"   // the switch to None
	ToKops137 Stage = "kops-1.37" // the upgrade to kOps 1.37
)

// String returns the stage as text, such as "new nodes".
func (s Stage) String() string {
	switch s {
	case NewNodes:
		return "new nodes"
	case ToHybrid:
		return "the migration"
	case ToNone:
		return "the migration to None"
	case ToKops137:
		return "kOps 1.37"
	}
	return string(s)
}

// Unresolved is the ResolvedBy of findings that no migration resolves.
const Unresolved cluster.DNSMode = "stays"

// reachedDNSMode returns the DNS mode that the cluster's nodes have reached: that of the spec, or gossip while any
// worker gossips or a new one would.
func (in Input) reachedDNSMode() cluster.DNSMode {
	t := in.DNSMode()
	switch {
	case t == cluster.Public, t == cluster.Private:
		return cluster.None // nothing is left to migrate
	case in.Cloud != nil && in.anyWorkerGossips():
		return cluster.Gossip
	}
	return t
}

// applyRuleDefaults sets what a finding blocks and which DNS mode resolves it to its ID's defaults, unless already set.
func (in Input) applyRuleDefaults(f *Finding) {
	rule, _ := RuleOf(f.ID)
	if f.Blocks == "" {
		f.Blocks = in.nextStage(rule.Blocks)
	}
	if f.ResolvedBy == "" {
		f.ResolvedBy = in.resolvingMode(rule.ResolvedBy)
	}
}

// nextStage returns the first of the stages, such as the migration to None, that is still ahead, or [Nothing].
func (in Input) nextStage(stages []Stage) Stage {
	at := in.reachedDNSMode()
	for _, s := range stages {
		if s == ToHybrid && at != cluster.Gossip || s == ToNone && !in.NeedsMigration() {
			continue
		}
		return s
	}
	return Nothing
}

// resolvingMode returns the DNS mode that will resolve a finding which t resolves in general. It returns [Unresolved]
// if the cluster has reached t and still has the finding.
func (in Input) resolvingMode(t cluster.DNSMode) cluster.DNSMode {
	order := []cluster.DNSMode{cluster.Gossip, cluster.Hybrid, cluster.None}
	if slices.Index(order, in.reachedDNSMode()) >= slices.Index(order, t) {
		return Unresolved
	}
	if in.Spec.UsesNoneDNS() || in.Spec.DNSMode(kops.MigrationRelease) == cluster.Gossip {
		return cluster.None // it will not pass through hybrid
	}
	return t
}

// setBlocksFromLinks sets which stage a finding blocks: new nodes only if one of the preconditions named in links keeps
// them from joining, otherwise the next of the other stages that findings of its ID block.
func (r *Report) setBlocksFromLinks(in Input, f *Finding, links ...string) {
	rule, _ := RuleOf(f.ID)
	broken := slices.ContainsFunc(r.Groups, func(g Group) bool { return slices.Contains(links, g.BrokenLink) })
	f.Blocks = in.nextStage(slices.DeleteFunc(slices.Clone(rule.Blocks), func(s Stage) bool { return s == NewNodes && !broken }))
}

// modeReplacingRole returns the DNS mode whose migration replaces the nodes of a role.
func (in Input) modeReplacingRole(role cluster.Role) cluster.DNSMode {
	if role == cluster.RoleNode {
		return in.resolvingMode(cluster.Hybrid)
	}
	return in.resolvingMode(cluster.None)
}

func (in Input) roleOfLivingInstance(id string) cluster.Role {
	for _, g := range in.Cloud.Groups {
		if slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool { return i.ID == id }) {
			return g.Role
		}
	}
	return ""
}

// withoutMigratedPolicies returns the role without the policies that a migration rewrites or removes: kOps's own, and
// Muster's temporary policy.
func (in Input) withoutMigratedPolicies(role cloud.Role) cloud.Role {
	kept := map[string]string{}
	for name, text := range role.Policies {
		own := name == role.Name && strings.HasPrefix(name, "nodes.")
		if !own && name != cluster.TemporaryPolicyName(in.Spec.Name) {
			kept[name] = text
		}
	}
	role.Policies = kept
	return role
}

// modeRemovingPermissions returns the DNS mode in which kOps removes the policies that cause a finding. hasFinding
// reports whether a role has the finding.
func (in Input) modeRemovingPermissions(role cloud.Role, hasFinding func(cloud.Role) bool) cluster.DNSMode {
	if in.Spec.Cloud != cluster.AWS || hasFinding(in.withoutMigratedPolicies(role)) {
		return Unresolved // kOps revokes nothing on other clouds
	}
	if in.Run != nil { // whose temporary policy outlasts the workers that gossip
		return cluster.None
	}
	return in.resolvingMode(cluster.Hybrid)
}

func roleAllows(role cloud.Role, request policy.Request) bool {
	policies, err := iam.PoliciesOf(role)
	return err == nil && policy.Evaluate(policies, request) == policy.Allowed
}
