package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// The What of gaps that the audit tells apart.
const (
	GapPods       = "pods"
	GapServices   = "Services"
	GapBudgets    = "PodDisruptionBudgets and cluster validation"
	GapBackups    = "etcd backups"
	GapLaunches   = "whether the cloud can create new machines"
	GapController = "version of kops-controller"
)

// addUnread names something that could not be read, and that may hide a blocker.
func (r *Report) addUnread(format string, args ...any) {
	r.addNotChecked(format, args...)
	r.Unread = append(r.Unread, fmt.Sprintf(format, args...))
}

// addDenied adds a line to [Report.Denied].
func (r *Report) addDenied(format string, args ...any) {
	r.addNotChecked(format, args...)
	r.Denied = append(r.Denied, fmt.Sprintf(format, args...))
}

// reportDeniedReads names the checks that a permission was missing for. An attached policy counts only if it decides whether a new node
// would join.
func reportDeniedReads(in Input, r *Report) {
	gaps := slices.Clone(in.Inspection.Denied)
	if in.Cloud != nil && slices.ContainsFunc(in.Cloud.Roles, hasDeniedPolicy) { // which usually spares the verdicts
		for _, g := range in.Verdicts() {
			if l, lasts := in.lastingUnknown(g); lasts {
				if p, denied := findDeniedPolicy(in, g, l); denied {
					gaps = append(gaps, cloud.Gap{What: "the IAM permissions", Subject: g.Name, Why: describeDeniedPolicy(p)})
				}
			}
		}
	}
	for _, line := range describeFailedReads(gaps) {
		r.addDenied("%s", line)
	}
	if previews := in.Inspection.Previews; previews.AddonsAreDenied {
		r.addDenied("%s", previews.UnreadAddons)
	}
}

// SkippedChecks returns a line for each check of [Inspection.Skipped], and for the add-ons and the network policies that could not be read.
func (in Input) SkippedChecks() []string {
	lines := describeFailedReads(in.Inspection.Skipped)
	if unread := in.Inspection.Previews.UnreadAddons; unread != "" {
		lines = append(lines, unread)
	}
	if unread := in.describeUnreadAdminPolicies(in.MigrationKopsVersion()); unread != "" && (in.NeedsMigration() || in.ToKops != 0) {
		lines = append(lines, unread)
	}
	return lines
}

func reportSkippedChecks(in Input, r *Report) {
	for _, line := range in.SkippedChecks() {
		r.addNotChecked("%s", line)
	}
}

func isDeniedPolicy(p cloud.AttachedPolicy) bool { return p.Denied }

func hasDeniedPolicy(role cloud.Role) bool { return slices.ContainsFunc(role.Attached, isDeniedPolicy) }

func describeDeniedPolicy(p cloud.AttachedPolicy) string {
	return fmt.Sprintf("read the attached policy %s: %s; %s", p.Name, p.ReadError, cloud.OperatorPolicyAdvice)
}

// howToReadAPI completes a line about something that only the cluster's API shows. The reason why the API could not be read is
// given once, in the line about the PodDisruptionBudgets.
func (in Input) howToReadAPI() string {
	if in.APIError != "" && in.NeedsMigration() {
		return "the API was not read"
	}
	if in.APIError != "" {
		return in.APIError
	}
	return "pass --kubeconfig or --context"
}

func reportFailedInspectionReads(in Input, r *Report) {
	var decisive, others []cloud.Gap
	for _, g := range in.Inspection.Gaps {
		if g.What == GapBudgets && in.APIError != "" {
			g.Why = in.APIError
		}
		if g.Absent || g.What == GapBackups || g.What == GapController { // the findings about these two are no blockers
			others = append(others, g)
		} else {
			decisive = append(decisive, g)
		}
	}
	for _, line := range describeFailedReads(decisive) {
		r.addUnread("%s", line)
	}
	for _, line := range describeFailedReads(others) {
		r.addNotChecked("%s", line)
	}
}

// noteUndecidedChecks adds to r.Unread the failed reads that have left a check of DNS, or the planner, without an answer. The
// report lists them elsewhere.
func noteUndecidedChecks(in Input, r *Report) {
	var gaps []cloud.Gap
	if in.Cloud != nil && in.Store != nil {
		gaps = slices.DeleteFunc(slices.Concat(in.Cloud.Gaps, in.Store.Gaps), func(g cloud.Gap) bool {
			return g.Absent || !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.isDecidableJoin() && strings.Contains(f.Observed, g.Why) })
		})
	}
	if in.Workloads != nil {
		gaps = append(gaps, slices.DeleteFunc(slices.Clone(in.Workloads.Gaps), func(g cloud.Gap) bool { return g.What != GapPods && g.What != GapServices })...)
	}
	r.Unread = append(r.Unread, describeFailedReads(gaps)...)
	if in.Plan.Undecided != "" {
		r.addUnread("%s", in.Plan.Undecided)
	}
}
