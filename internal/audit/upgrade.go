package audit

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// upgradeChecks find what a migration runs into apart from DNS: it also upgrades kOps, applies the whole spec, and replaces
// every instance.
var upgradeChecks = []func(Input, *Report){
	checkRevertedSpec,
	checkSpecCompatibility,
	checkAdminPolicies,
	checkFeatureFlags,
	checkKMSUsers,
	checkMirrors,
	checkCoreDNSPlacement,
	checkAccessLog,
	checkKarpenterGroups,
	checkOtherManagers,
	reportFailedInspectionReads,
	reportDeniedReads,
	reportSkippedChecks,
	checkOldVersions,
	checkPendingKubernetesVersion,
	checkUnappliedChanges,
	checkPreviews,
	reportStuckAddons,
	checkTemplateSettings,
	reportLifecycleOverrides,
	reportNamesToMove,
	checkImages,
	checkLaunches,
	checkControlPlaneImages,
	checkBootObjects,
	checkKeys,
	checkAddonManifests,
	checkStaleAddons,
	checkRunPreconditions,
}

// Inspection holds what only the checks of the upgrade need, and a run therefore does not read again and again. A part that
// was not read is zero.
type Inspection struct {
	LastUpdate LastUpdate
	LastRun    LastRun
	Boot       BootChain
	// Images are the AMIs of the spec and of the launch templates, by ID.
	Images map[string]cloud.Image
	// Launches holds whether the cloud would create a machine, by instance group. It is not read on AWS.
	Launches map[string]cloud.LaunchCheck
	// OSImages holds status.nodeInfo.osImage of the Nodes, by instance ID.
	OSImages map[string]string
	// Run shows whether the rolling replacements can complete.
	Run           RunInspection
	Karpenter     Karpenter
	AdminPolicies AdminPolicies
	// HasAPIServerNodesFlag says that the last update had the feature flag [kops.APIServerNodes].
	HasAPIServerNodesFlag bool
	Previews              Previews
	// Gaps are the reads that failed.
	Gaps []cloud.Gap
	// Denied are the reads that failed for lack of a permission that a migration requires.
	Denied []cloud.Gap
	// Skipped are the checks that a migration can do without, such as those whose permissions are optional. They change no exit code.
	Skipped []cloud.Gap
}

// Expectation is something that a migration will do, and that the operator should know beforehand.
type Expectation struct {
	Topic string `json:"topic"` // two or three words, such as "API downtime"
	Text  string `json:"text"`
}

// Upgrade is the answer to whether a migration can start, as far as it does not depend on the order of its steps.
type Upgrade struct {
	Blockers   []Finding     `json:"blockers,omitempty"`
	Expect     []Expectation `json:"expect,omitempty"`
	NotChecked []string      `json:"notChecked,omitempty"`
	// Impact is nil if no node is replaced, and for a manifest.
	Impact *Impact `json:"impact,omitempty"`
	// Denied is [Report.Denied].
	Denied []string `json:"-"`
}

// CheckUpgrade runs only the checks that decide whether a migration to a DNS mode can start.
func CheckUpgrade(in Input, to cluster.DNSMode, accepted ...Acceptance) Upgrade {
	r := in.newReport()
	r.runChecks(in, accepted, upgradeChecks)
	blockers := slices.DeleteFunc(r.Findings, func(f Finding) bool { return !f.BlocksMigrationTo(to) || f.Accepted != nil && f.CanBeAccepted() })
	return Upgrade{Blockers: blockers, Expect: r.Expect, NotChecked: r.NotChecked, Impact: in.impact(to), Denied: r.Denied}
}

// BlocksMigrationTo reports whether the finding has to be fixed before a migration to a DNS mode.
func (f Finding) BlocksMigrationTo(to cluster.DNSMode) bool {
	blocksAll := f.Blocks == NewNodes || f.Blocks == ToHybrid || f.ID == specReverted
	return blocksAll && to != cluster.Gossip || f.Blocks == ToNone && to == cluster.None
}

// addExpectation adds, under a topic, an effect of the migration that the operator should know beforehand.
func (r *Report) addExpectation(topic, format string, args ...any) {
	r.Expect = append(r.Expect, Expectation{Topic: topic, Text: fmt.Sprintf(format, args...)})
}

// addNotChecked names something that can stop the upgrade and could not be checked.
func (r *Report) addNotChecked(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if !slices.Contains(r.NotChecked, line) {
		r.NotChecked = append(r.NotChecked, line)
	}
}
