package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// checkGossipDeadline reports what the next kOps releases do to the cluster.
func checkGossipDeadline(in Input, r *Report) {
	release, known := in.release()
	if !known {
		text := "is unknown"
		if in.Version != "" {
			text = fmt.Sprintf("%q is not one that Muster knows; the audit applies the rules of kOps %s", in.Version, release)
		}
		r.addFinding("MU103", in.Spec.Name, "the kOps version %s", text)
	}
	if in.isNoneUnapplied() {
		f := r.addFinding("MU104", in.Spec.Name, "spec.topology.dns.type is None, but the control plane is still configured for gossip; the audit treats the cluster as %s", ModeName(in.DNSMode()))
		if in.workersHaveNone() {
			f.Why, f.Next = "a migration has applied None to the workers, and not yet to the control plane", "continue the migration, or roll it back"
		}
	}
	release, _ = in.AppliedRelease()
	if in.usesGossip() {
		r.addFinding("MU101", in.Spec.Name, "the DNS mode is %s (kOps %s), which kOps %s does not support",
			in.DNSMode(), in.releaseNameForMessage(release), kops.FirstReleaseWithoutGossip)
	}
	if in.DNSMode() == cluster.Gossip && release.Has(kops.WorkersAlwaysGossip) && in.Spec.DNSMode(kops.MigrationRelease) == cluster.Hybrid {
		r.addFinding("MU102", in.Spec.Name, "the DNS mode is gossip with kOps %s, and an update with kOps %s would change it to hybrid", in.releaseNameForMessage(release), kops.MigrationRelease)
	}
}

// workersHaveNone reports whether the state store has a worker node configuration without gossip, as for DNS mode None.
func (in Input) workersHaveNone() bool {
	return slices.ContainsFunc(in.Spec.GroupsOf(cluster.RoleNode), func(g cluster.Group) bool {
		config, exists := in.Store.NodeConfigs[g.Name]
		return exists && !config.Gossip
	})
}

func checkMigrationBlockers(in Input, r *Report) {
	spec := in.Spec
	if in.usesHostedDNS() {
		return // Muster does not migrate from hosted DNS
	}
	release, _ := in.release()
	for _, f := range spec.Refusals(cluster.None, max(kops.MigrationRelease, release)) {
		switch f.Code {
		case cluster.CodeNoLoadBalancer:
			if f := r.addFinding(NoLoadBalancer, spec.Name, "%s", f.Why); in.Plan.AddsEndpoints {
				f.Blocks, f.ResolvedBy = Nothing, cluster.None
			}
		case cluster.CodeLoadBalancerClass:
			r.addFinding("MU601", spec.Name, "%s: %s; the plan replaces it with an NLB", f.Path, f.Why)
		case cluster.CodeEndsTLS:
			finding := r.addFinding("MU609", spec.Name, "%s is set", f.Path)
			r.setBlocksFromLinks(in, finding, LinkAPI)
			finding.Next = fmt.Sprintf("remove sslCertificate and sslPolicy with %s; every client then needs a new kubeconfig: %s",
				in.describeLastKopsVersion(), shell.Chain(in.unset(f.Unset...), in.update(), in.Shell().ExportKubeconfig()))
		case cluster.CodeAPIServerRole:
			r.addFinding("MU604", f.Path, "%s", f.Why).Next += in.describeUpdateWithoutFlag()
		case cluster.CodeGossipFields: // reported below as MU605, whatever the release
		default:
			finding := r.addFinding("MU607", f.Path, "%s", f.Why)
			if finding.Next = f.Next; len(f.Unset) > 0 {
				finding.Next += ": " + in.unset(f.Unset...).String()
			}
		}
	}
	for path, set := range map[string]bool{"spec.gossipConfig": spec.Gossip != nil, "spec.dnsControllerGossipConfig": spec.DNSControllerGossip != nil} {
		if !set {
			continue
		}
		if f := r.addFinding("MU605", path, "%s is set", path); in.reachedDNSMode() == cluster.None {
			f.Next = "delete the field: " + in.unset(path).String()
		}
	}
	if spec.Size(cluster.RoleControlPlane) == 1 {
		r.addFinding("MU603", spec.Name, "the cluster has only one control-plane node")
	}
	if in.Spec.Terraform {
		r.addFinding("MU606", spec.Name, "spec.target.terraform is set")
	}
	for _, f := range spec.Refusals(cluster.Gossip, kops.MigrationRelease) {
		if f.Code == cluster.CodeWorkersStripped && in.usesGossip() {
			r.addFinding("MU608", spec.Name, "%s", f.Why).Next = "before you upgrade kOps: " + shell.Chain(in.editCluster(spec.BalancerEdit()...), in.update()).String()
		}
	}
	checkLeftoverClassicBalancers(in, r)
}

func checkLeftoverClassicBalancers(in Input, r *Report) {
	if in.Cloud == nil {
		return
	}
	for _, lb := range in.Cloud.LoadBalancers {
		if in.isReplacedClassic(lb) {
			f := r.addFinding("MU601", lb.Name, "the spec has class Network, but this Classic Load Balancer still exists")
			f.Severity, f.ResolvedBy, f.Next = Low, Unresolved, "delete it once no kubeconfig uses it"
			if slices.ContainsFunc(in.Spec.Groups, func(g cluster.Group) bool { return slices.Contains(g.ClassicBalancers, lb.Name) }) {
				f.Next = "once no client uses it, remove it from spec.externalLoadBalancers and update the cluster, and only then delete it"
			}
			if in.reachedDNSMode() != cluster.None {
				f.Next = "the last step of muster migrate deletes it, after your approval"
			}
		}
	}
}

// isReplacedClassic reports whether lb is the API's former Classic Load Balancer.
func (in Input) isReplacedClassic(lb cloud.LoadBalancer) bool {
	spec := in.Spec.API.LoadBalancer
	return in.Spec.Cloud == cluster.AWS && spec != nil && spec.Class == cluster.LoadBalancerNetwork && lb.Class == classic && !lb.Unmanaged
}

func checkWorkerPermissions(in Input, r *Report) {
	if in.Cloud == nil {
		return
	}
	for _, role := range in.Cloud.Roles {
		if !slices.Contains(role.Roles, cluster.RoleNode) || slices.Contains(role.Roles, cluster.RoleControlPlane) || role.Kind == cloud.KindToken {
			continue // tokens are in the user data: see checkUserDataSecrets
		}
		terms, ok := in.workerTerms(role)
		if !ok {
			continue
		}
		if isUnknownKopsRelease(in.Version) {
			checkRoleOfUnknownRelease(in, r, role, terms)
			continue
		}
		held, err := iam.CompareRole(in.Spec.Cloud, role, terms)
		if err != nil {
			r.addFinding("MU204", role.Name, "%v", err)
			continue
		}
		checkRolePolicy(in, r, role, terms, held)
	}
	checkUserDataSecrets(in, r)
}

// workerTerms returns the DNS mode, kOps release and spec that decide what a worker IAM role needs. ok is false if the
// needs are not known for those, or with hosted DNS, which Muster does not manage.
func (in Input) workerTerms(role cloud.Role) (t iam.Terms, ok bool) {
	t = in.PermissionFacts().Terms(role)
	return t, t.DNSMode != cluster.Public && t.DNSMode != cluster.Private && t.Validate() == nil
}

// PermissionFacts returns the facts that determine which permissions nodes need.
func (in Input) PermissionFacts() iam.Facts {
	release, _ := in.release()
	return iam.Facts{Cluster: in.Spec.Name, DNSMode: in.DNSMode(), Release: release, Spec: in.Manifest.Permissions, Seen: in.Cloud}
}

// bootConfigsOf returns the boot configurations of a group's launch template and live instances. An element is nil if
// it was not read; an instance's is also nil if it equals the launch template's.
func bootConfigsOf(g cloud.Group) []*cloud.BootConfig {
	all := []*cloud.BootConfig{g.Template.Boot}
	for _, i := range g.Living() {
		all = append(all, i.Boot)
	}
	return all
}

const describeInstances = "ec2:DescribeInstances"

// checkRolePolicy reports the differences between the permissions that a worker role has and those that it needs.
func checkRolePolicy(in Input, r *Report, role cloud.Role, terms iam.Terms, held iam.Comparison) {
	excess, wider, unclear, unrevoked := classifyExcess(role, held)
	if in.Spec.Cloud == cluster.AWS {
		checkExcessReadAccess(in, r, role, terms)
	}
	if len(excess)+len(wider) > 0 {
		r.addFinding("MU202", role.Name, "%s", describeExcess(excess, wider)).ResolvedBy = in.modeRemovingPermissions(role, func(rest cloud.Role) bool {
			held, err := iam.CompareRole(in.Spec.Cloud, rest, terms)
			excess, wider, _, _ := classifyExcess(rest, held)
			return err != nil || len(excess)+len(wider) > 0
		})
	}
	if len(unrevoked) > 0 {
		r.addFinding("MU207", role.Name, "no longer needed, and not revoked by kOps: %s", strings.Join(unrevoked, ", "))
	}
	if len(unclear) > 0 {
		f := r.addFinding("MU204", role.Name, "unknown whether needed: %s", strings.Join(unclear, ", "))
		if in.Run != nil {
			f.ResolvedBy = in.modeRemovingPermissions(role, func(rest cloud.Role) bool {
				held, err := iam.CompareRole(in.Spec.Cloud, rest, terms)
				_, _, unclear, _ := classifyExcess(rest, held)
				return err != nil || len(unclear) > 0
			})
		}
	}
	why, unread := in.readFailureReason(cloud.GapPermissions, role.Name)
	if unread {
		r.addFinding("MU204", role.Name, "%s", why)
	}
	for _, n := range held.Missing {
		if len(role.Managed) == 0 && !unread {
			f := r.addFinding("MU203", role.Name, "the role lacks %s: %s %s", strings.Join(n.Actions, ", "), n.Caller, n.Why)
			r.setBlocksFromLinks(in, f, LinkPermissions)
			if isNeededWithoutGossip(terms, n) {
				f.ResolvedBy = Unresolved
			}
		}
	}
}

// describeExcess separates permissions that can be removed from those that can only be scoped down, without which no
// node joins.
func describeExcess(excess, wider []string) string {
	var parts []string
	if len(excess) > 0 {
		parts = append(parts, "not needed: "+strings.Join(excess, ", "))
	}
	if len(wider) > 0 {
		parts = append(parts, "needed, but on fewer resources: "+strings.Join(wider, ", "))
	}
	return strings.Join(parts, "; ")
}

// classifyExcess sorts the permissions that a role has beyond its needs: excess ones, those that are wider than needed,
// those that could not be evaluated, and bindings that kOps created and does not revoke.
func classifyExcess(role cloud.Role, held iam.Comparison) (excess, wider, unclear, unrevoked []string) {
	for _, h := range held.Grants {
		switch {
		case h.Necessity == iam.Unclear, h.Necessity == iam.Unknown:
			unclear = append(unclear, h.What)
		case h.Necessity == iam.Needed:
		case h.Necessity == iam.Wider:
			wider = append(wider, h.What)
		case role.Kind == cloud.KindBinding && h.Necessity == iam.Excess:
			unrevoked = append(unrevoked, h.What)
		default:
			excess = append(excess, h.What)
		}
	}
	return excess, wider, unclear, unrevoked
}

// isNeededWithoutGossip reports whether the nodes that t describes still need the IAM permission n in DNS mode None.
func isNeededWithoutGossip(t iam.Terms, n iam.Need) bool {
	t.DNSMode = cluster.None
	return slices.ContainsFunc(iam.Needs(t), func(later iam.Need) bool { return later.Name == n.Name })
}

// checkExcessReadAccess reports what workers can read beyond what they need.
func checkExcessReadAccess(in Input, r *Report, role cloud.Role, terms iam.Terms) {
	list := policy.Request{Action: describeInstances, Resource: "*"}
	if network := instanceLister(terms); network != "" && roleAllows(role, list) {
		f := r.addFinding("MU201", role.Name, "can list every instance in the account (%s on *), which %s requires", describeInstances, network)
		f.Severity, f.ResolvedBy = Info, Unresolved
	} else if roleAllows(role, list) {
		r.addFinding("MU201", role.Name, "can list every instance in the account (%s on *)", describeInstances).ResolvedBy = in.modeRemovingPermissions(role, func(rest cloud.Role) bool {
			return roleAllows(rest, list)
		})
	}
	if object := unneededReadableObject(in, role); object != "" {
		r.addFinding("MU205", role.Name, "can read %s", object).ResolvedBy = in.modeRemovingPermissions(role, func(rest cloud.Role) bool {
			return unneededReadableObject(in, rest) != ""
		})
	}
}

// instanceLister returns the component that lists instances on workers even without gossip, such as the CNI plugin;
// empty if there is none.
func instanceLister(t iam.Terms) string {
	t.DNSMode = cluster.None
	need, _ := lists.Find(iam.Needs(t), func(n iam.Need) bool { return slices.Contains(n.Actions, describeInstances) })
	return need.Caller
}

// unneededReadableObject returns the URL of an object in the state store that a role may read and
// workers do not need; empty if there is none.
func unneededReadableObject(in Input, role cloud.Role) string {
	policies, _ := iam.PoliciesOf(role) // CompareRole has parsed them
	base := ""
	for _, g := range in.Cloud.Groups {
		base = cmp.Or(g.Template.Boot.StateStore(), base)
	}
	if base == "" {
		return ""
	}
	for _, object := range []string{"/pki/private/kubernetes-ca/keyset.yaml", "/cluster-completed.spec"} {
		arn := "arn:" + iam.PartitionOf(policies) + ":s3:::" + base + object
		if policy.Evaluate(policies, policy.Request{Action: "s3:GetObject", Resource: arn}) == policy.Allowed {
			return "s3://" + base + object
		}
	}
	return ""
}

func checkUserDataSecrets(in Input, r *Report) {
	for _, g := range in.Cloud.Groups {
		if g.Role == cluster.RoleControlPlane || g.Role == cluster.RoleAPIServer {
			continue
		}
		var names []string
		for _, b := range bootConfigsOf(g) {
			if b != nil {
				names = append(names, b.Credentials...)
			}
		}
		slices.Sort(names)
		if names = slices.Compact(names); len(names) > 0 {
			r.addFinding("MU206", g.Name, "the user data exports %s", strings.Join(names, ", "))
		}
	}
}
