package audit

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// Readiness says whether a kOps release can update the cluster.
type Readiness struct {
	Release kops.Release `json:"release"`
	Ready   bool         `json:"ready"`
	// Becomes describes the cluster after an update by the release.
	Becomes string `json:"becomes"`
	// Plan is the DNS mode to plan a migration to, if a plain update by the release would lose nodes or be refused;
	// empty if no plan is needed.
	Plan cluster.DNSMode `json:"plan,omitempty"`
	// Blockers is what must change first, one line each.
	Blockers []string `json:"inTheWay"`
	// Unknown is what could not be observed but matters; it makes Ready false.
	Unknown []string `json:"unknown"`
	// Expect is what the update changes without blocking it.
	Expect []Expectation `json:"expect,omitempty"`
	// NotChecked is what can go wrong and no observation could show; it does not change Ready.
	NotChecked []string `json:"notChecked,omitempty"`
	// UpgradePath leads to a Kubernetes that the release runs; nil if none is needed, or if [Report.UpgradePath] comes first.
	UpgradePath *upgrade.Path `json:"upgradePath,omitempty"`
}

// ReadyFor evaluates whether anything breaks if kOps of the given release, 1.36 or
// 1.37, updates the cluster now. r is the report on the same input.
func ReadyFor(in Input, r Report, release kops.Release) Readiness {
	out := Readiness{Release: release, Blockers: []string{}, Unknown: []string{}}
	if blockIfReverted(r, &out) {
		return out
	}
	target := in.Spec.DNSMode(release)
	if !release.Has(kops.Gossip) && target == cluster.Gossip {
		target = cluster.None // so that only other refusals are added below
		out.addBlocker("the DNS mode is %s, which kOps %s does not support; migrate to None with kOps %s first", ModeName(in.DNSMode()), release, kops.MigrationRelease)
		out.Plan = cluster.None
	}
	leaves := release.Has(kops.Hybrid) && target == cluster.Hybrid && in.DNSMode() == cluster.Gossip
	switch cut := in.Spec.CutOffByUpdate(in.DNSMode()); {
	case in.isNoneUnapplied() && release.Has(kops.Hybrid):
		out.Plan = target
		out.addBlocker("the spec has DNS mode None, which was never applied; kops update cluster would start the migration, and nodes that use gossip would lose the API (MU104)")
	case leaves && in.Spec.Cloud.RemovesPermissionsAtOnce() && !in.Spec.WorkersUseOwnProfiles():
		out.Plan = target
		out.addBlocker("kops update cluster removes IAM permissions that gossip workers still need; a new gossip worker would not join, and a rebooted one would stop updating /etc/hosts (MU102)")
	case release.Has(kops.Hybrid) && cut != "":
		out.addBlocker("%s", cut)
		if leaves {
			out.Plan = target
		}
	}
	out.Becomes = in.describeAfterUpdate(target, release, out.Plan != "")
	if why, path := in.versionBlockers(r, release); len(why) > 0 {
		out.Blockers, out.Plan, out.UpgradePath = append(why, out.Blockers...), "", path
		out.Becomes = "unknown until the blockers are fixed"
	}
	if in.isNoneUnapplied() && !release.Has(kops.Gossip) {
		out.addBlocker("the spec has DNS mode None, which was never applied; finish the migration with kOps %s first", kops.MigrationRelease)
	}
	if current, known := in.release(); known && current > release {
		out.addBlocker("kOps %s has already updated the cluster", current)
	}
	if before := in.DNSModeBefore136(); before != "" && release.Has(kops.Hybrid) {
		out.Unknown = append(out.Unknown, fmt.Sprintf("the kOps version that last updated the cluster: if it is older than 1.36, the DNS mode is %s and the update changes it; pass --kops-version", before))
	}
	for _, f := range in.Spec.Refusals(target, release) {
		out.addBlocker("%s", f)
		out.Plan = "" // no plan exists until that is fixed
	}
	in.checkSpecReadiness(&out)
	in.checkAdminPolicyReadiness(r, &out)
	in.checkImageReadiness(&out)
	for _, f := range r.Findings {
		if f.has(brokenNodes) {
			out.addBlocker("%s: %s (%s)", f.Subject, f.Title, f.Observed)
		}
		switch f.ID {
		case "MU704":
			out.addBlocker("%s", f.Summary(r.Cluster))
			out.Plan = "" // no plan exists until the version is applied or reverted
		case flagEndsBackups:
			if target == cluster.None {
				out.addBlocker("%s %s; %s", f.ID, f.Observed, f.Next)
			}
		case "MU506":
			if leaves && f.ResolvedBy == cluster.Hybrid {
				out.addBlocker("%s: %s (MU506)", f.Subject, f.Observed)
			}
		case "MU502":
			if f.isDecidableJoin() {
				out.Unknown = append(out.Unknown, f.Subject+": "+f.Observed)
			} else {
				out.NotChecked = append(out.NotChecked, "whether a new node of "+f.Subject+" would join: "+f.Observed)
			}
		}
	}
	if in.Cloud == nil {
		out.Unknown = append(out.Unknown, "the cloud was not read, so it is unknown which nodes run and whether new ones can join; "+withoutManifest)
	} else {
		in.checkCloudReadiness(&out, target)
	}
	out.Ready = len(out.Blockers) == 0 && len(out.Unknown) == 0
	return out
}

// versionBlockers returns why neither the release nor a plan can start from the cluster's versions, and the upgrade
// path if they are too old.
func (in Input) versionBlockers(r Report, release kops.Release) (why []string, path *upgrade.Path) {
	if own, err := kops.ParseAnyRelease(in.Version); err == nil && own.TooNew() {
		_, err := kops.ParseRelease(in.Version)
		return []string{err.Error()}, nil
	}
	if i := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.ID == TooOld }); i >= 0 {
		return []string{r.Findings[i].Summary(r.Cluster)}, nil // the audit prints the path
	}
	oldest := kops.OldestKubernetes(release)
	if path = in.upgradePathTo(kops.Versions{Kubernetes: oldest}); path != nil {
		why = []string{fmt.Sprintf("the cluster has %s, and kOps %s needs at least Kubernetes 1.%d; %s", in.describeKopsAndKubernetesVersions(), release, oldest, path.Summary())}
	}
	return why, path
}

// describeAfterUpdate describes the cluster after an update by the release.
func (in Input) describeAfterUpdate(target cluster.DNSMode, release kops.Release, needsPlan bool) string {
	was, mode := in.DNSMode(), ModeName(target)
	switch lb := in.Spec.API.LoadBalancer; {
	case in.isNoneUnapplied():
		return fmt.Sprintf("%s, as in the spec; the update would start the migration, so use muster migrate", mode)
	case !release.Has(kops.Gossip) && was != target:
		return "unchanged, because kOps refuses the cluster"
	case was != target && len(in.Spec.Refusals(target, release)) > 0:
		return fmt.Sprintf("%s, in which nodes would lose the API with this spec", mode)
	case was != target && !needsPlan:
		return fmt.Sprintf("%s; workers that use gossip keep working until they are replaced", mode)
	case was != target:
		return fmt.Sprintf("%s; to get there safely, use %s", mode, shell.Command("muster plan --to %s", target))
	case target == cluster.Gossip && lb != nil && in.Spec.Cloud == cluster.AWS:
		return fmt.Sprintf("still %s, because hybrid and None need an NLB, and the cluster has a Classic Load Balancer (MU601)", mode)
	case target == cluster.Gossip:
		return fmt.Sprintf("still %s, because the cluster has no load balancer (MU602)", mode)
	default:
		return "still " + mode
	}
}

func (r *Readiness) addBlocker(format string, args ...any) {
	r.Blockers = append(r.Blockers, fmt.Sprintf(format, args...))
}

// checkCloudReadiness checks the cloud for what the release needs. kOps writes the load
// balancer's addresses into the workers' templates; if it finds none, it writes a name
// that nothing resolves.
func (in Input) checkCloudReadiness(out *Readiness, target cluster.DNSMode) {
	if target == cluster.Hybrid || target == cluster.None {
		api := in // with the load balancers that kOps looks at
		seen := *in.Cloud
		seen.LoadBalancers = slices.DeleteFunc(slices.Clone(seen.LoadBalancers), func(lb cloud.LoadBalancer) bool { return lb.Unmanaged })
		api.Cloud = &seen
		addrs, known := api.balancerAddrs()
		switch {
		case len(seen.LoadBalancers) == 0:
			if why, missing := in.readFailureReason(cloud.GapLoadBalancers, ""); missing {
				out.Unknown = append(out.Unknown, "load balancers: "+why)
			} else if in.Spec.GetsBalancer() {
				out.addBlocker("the spec has a load balancer that does not exist in the cloud, so workers would get no API address")
			}
		case len(addrs) == 0 && !known:
			out.addBlocker("the load balancer's addresses cannot be found, so workers would get a name that they cannot resolve")
		}
	}
	if !out.Release.Has(kops.Gossip) {
		if why, missing := in.instancesUnreadable(); missing {
			out.Unknown = append(out.Unknown, "whether outdated nodes are left: "+why)
		}
		for _, g := range in.Cloud.Groups {
			// After None an older control-plane node may be one that still gossips.
			moved := g.Role == cluster.RoleNode || g.Role == cluster.RoleControlPlane && cluster.IsGossipName(in.Spec.Name) && in.Spec.UsesNoneDNS()
			machines := g.Living()
			if in.Spec.Cloud != cluster.AWS { // other clouds do not replace a stopped instance, which would restart with its old configuration
				machines = g.Existing()
			}
			if moved && slices.ContainsFunc(machines, func(i cloud.Instance) bool { return i.Generation != cloud.GenerationNew }) {
				out.addBlocker("%s still has outdated nodes; replace them with kOps %s first", g.Name, kops.MigrationRelease)
			}
		}
	}
}
