package audit

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// PlanOutline is what the planner knows of a migration to None before it searches.
type PlanOutline struct {
	// Refusals are the reasons why there is no plan.
	Refusals []string
	// Undecided is why it is unknown whether there is a plan; usually empty.
	Undecided string
	// WhyManual is why the operator has to run the steps; usually empty.
	WhyManual string
	// AddsEndpoints is true if the migration gives workers a load balancer or a list of addresses, should they lack one.
	AddsEndpoints bool
	// Downtime describes each API downtime that no order of steps avoids.
	Downtime []string
	// Replaced is the number of nodes that a migration replaces.
	Replaced int
}

// IsBlocker reports whether a finding has to be fixed or accepted before a migration.
func (f Finding) IsBlocker() bool {
	switch {
	case f.ID == joinUnknown:
		return slices.Contains(migrationStages, f.Blocks)
	case f.has(riskToNodes):
		return true
	case f.Accepted != nil && f.CanBeAccepted():
		return false
	}
	return f.Severity == Critical || f.Blocks != Nothing && f.Blocks != ToKops137
}

// IsForTheOperatorToJudge reports whether a finding is about a harm that the upgrade does, and that only the operator can judge. The
// migration works either way.
func (f Finding) IsForTheOperatorToJudge() bool {
	return slices.Contains([]string{
		keyAccessLost, VolumeOnNode, PodIsLost, DataOnNode, NextPodRefused, harmfulDrift, harmfulOwn, adminPolicyDropped,
		coreDNSOnControlPlane, accessLogEnds, volumeInZone,
	}, f.ID)
}

// CanBeAccepted reports whether an acceptance lets a migration start despite the finding. It must not put a node at risk, or keep
// the migration from working.
func (f Finding) CanBeAccepted() bool {
	return !f.has(riskToNodes) && (!f.IsAboutUpgrade() || f.IsForTheOperatorToJudge())
}

// Blockers returns the findings that have to be fixed before a migration.
func (r Report) Blockers() []Finding {
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return !f.IsBlocker() })
}

// Verdict says in a sentence or two whether the cluster can migrate.
func (r Report) Verdict() string {
	blockers := map[[2]string]bool{} // those that differ only in their subject count once
	for _, f := range r.Blockers() {
		key := [2]string{f.ID, f.Observed}
		if f.IsAboutOneWorkload() {
			key[1] = f.Subject
		}
		blockers[key] = true
	}
	count := humanize.Count(len(blockers), "blocker")
	const why = " kOps 1.37 does not support gossip."
	switch gossips := r.DNSMode == cluster.Gossip || r.DNSMode == cluster.Hybrid || r.NeedsMigration; {
	case r.Run != nil:
		return r.Run.String()
	case !gossips && len(blockers) > 0:
		return "The cluster does not use gossip, and has " + count + "."
	case !gossips:
		return "The cluster does not use gossip."
	case len(blockers) > 0:
		return "Not ready to migrate: " + count + "." + why
	case slices.ContainsFunc(r.Groups, func(g Group) bool { return g.Joinable != Joins }):
		return "No blockers found, but it is unknown whether new nodes can join." + why
	case len(r.Unread)+len(r.Denied) > 0:
		return "No blockers found, but some checks could not run." + why
	case len(r.NotChecked) > 0:
		return "Ready to migrate, but see what was not checked." + why
	}
	return "Ready to migrate." + why
}

// VerdictLines returns the verdict, and a warning if a kops update would start the migration.
func (r Report) VerdictLines() []string {
	if r.Run == nil && slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.ID == noneUnapplied }) {
		return []string{r.Verdict(), "None is set but not applied. Do not run kops update."}
	}
	return []string{r.Verdict()}
}

// NodesAtRisk returns the findings, accepted or not, by which a node cannot reach the API, could not after a reboot, or is not
// known to reach it when it is new.
func (r Report) NodesAtRisk() []Finding {
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return !f.has(riskToNodes) })
}

// Findings that callers tell apart.
const (
	noneUnapplied = "MU104"
	joinUnknown   = "MU502"
	noSafePlan    = "MU700"
	// NoLoadBalancer is the blocker that a flag of the planner removes.
	NoLoadBalancer = "MU602"
)

// isDecidableJoin reports whether f says that it is unknown whether a node would join, and more access would settle that.
func (f Finding) isDecidableJoin() bool { return f.ID == joinUnknown && f.Severity != Low }

// IsAboutUpgrade reports whether a finding is about the upgrade that comes with a migration, and not about DNS.
func (f Finding) IsAboutUpgrade() bool { return strings.HasPrefix(f.ID, "MU7") }

// IsPlanRefusal reports whether the finding is a reason for which the planner refuses the migration.
func (f Finding) IsPlanRefusal() bool { return f.ID == noSafePlan }

// IsKopsRefusal reports whether the finding says that kOps refuses the spec.
func (f Finding) IsKopsRefusal() bool { return f.ID == specRefused }

// checkPlanRefusals keeps the audit from calling a cluster ready that the planner refuses. It runs last: most of the planner's
// reasons have a finding of their own.
func checkPlanRefusals(in Input, r *Report) {
	if len(r.Blockers()) > 0 || in.Run != nil { // a run has its plan
		return
	}
	for _, why := range in.Plan.Refusals {
		observed, next, found := strings.Cut(why, "; ")
		if f := r.addFinding(noSafePlan, in.Spec.Name, "%s", observed); found {
			f.Next = next
		}
	}
}

// reportPlanEffects adds to r what the planned migration causes: API downtime, replaced nodes and a kOps upgrade.
func reportPlanEffects(in Input, r *Report) {
	if in.Plan.Replaced == 0 {
		return
	}
	if in.Plan.WhyManual != "" {
		r.addExpectation("Manual plan", "%s", in.Plan.WhyManual)
	}
	for _, text := range in.Plan.Downtime {
		r.addExpectation("API downtime", "%s", text)
	}
	if len(in.Plan.Downtime) == 0 {
		r.addExpectation("API downtime", "none")
	}
	r.addExpectation("Nodes replaced", "%s, workers first", humanize.Thousands(in.Plan.Replaced))
	if release, _ := in.AppliedRelease(); release < in.migrationRelease() {
		r.addExpectation("Also upgraded", "kOps %s, with its versions of containerd, etcd and the add-ons, and its IAM policies; muster migrate --dry-run -v lists them", in.migrationRelease())
	}
}
