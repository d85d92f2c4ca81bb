package audit

import (
	"cmp"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

const adminPolicyDropped = "MU776"

// AdminPolicies is what the API shows of AdminNetworkPolicies and BaselineAdminNetworkPolicies. It is read only for a Calico that
// enforces them.
type AdminPolicies struct {
	IsRead bool
	// Denial says which permission is missing to read them; usually empty.
	Denial string
	// Unconverted has KIND/NAME of each policy with a rule, unless a ClusterNetworkPolicy of its tier has its name.
	Unconverted []string
}

// checkAdminPolicies reports each policy that ends with the kOps that migrates, or else with the first kOps without gossip.
func checkAdminPolicies(in Input, r *Report) {
	version, blocks := in.MigrationKopsVersion(), in.nextStage(migrationStages)
	if in.reachedDNSMode() == cluster.None || !in.dropsAdminPolicies(version) {
		version, blocks = in.kopsVersionOf(kops.FirstReleaseWithoutGossip), in.stageOfNextKops()
	}
	if !in.dropsAdminPolicies(version) {
		return
	}

	for _, policy := range in.Inspection.AdminPolicies.Unconverted {
		r.addFinding(adminPolicyDropped, policy, "kOps %s upgrades Calico, which then no longer enforces %s", version, policy).Blocks = blocks
	}
}

func (in Input) dropsAdminPolicies(version string) bool {
	return in.Manifest.Spec.DropsAdminPolicies(in.Version, version)
}

// describeUnreadAdminPolicies completes "could not check", if a version of kOps ends policies that were not read. It is otherwise empty.
func (in Input) describeUnreadAdminPolicies(version string) string {
	policies := in.Inspection.AdminPolicies
	if policies.IsRead || !in.dropsAdminPolicies(version) {
		return ""
	}

	return fmt.Sprintf("whether the cluster has AdminNetworkPolicies or a BaselineAdminNetworkPolicy, which the Calico of kOps %s no longer enforces (%s): %s",
		version, adminPolicyDropped, cmp.Or(policies.Denial, "they need the cluster's API; pass --context"))
}

// checkAdminPolicyReadiness adds to out the policies that its kOps release ends. r has their acceptances.
func (in Input) checkAdminPolicyReadiness(r Report, out *Readiness) {
	version := in.kopsVersionOf(out.Release)
	if unread := in.describeUnreadAdminPolicies(version); unread != "" {
		out.NotChecked = append(out.NotChecked, unread)
	}

	for _, f := range r.Findings {
		if f.ID == adminPolicyDropped && f.Accepted == nil && in.dropsAdminPolicies(version) {
			out.addBlocker("%s %s; %s", f.ID, f.Observed, f.Next)
		}
	}
}
