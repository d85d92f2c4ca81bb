package audit

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

const flagEndsBackups = "MU777"

// checkFeatureFlags reports the feature flag APIServerNodes, whether kOps would run with it now or has last run with it. Unsetting it is
// not enough in the second case: the next update would undo its effects like changes by hand, and the running etcd-managers keep their
// names. A cluster with groups of that role needs the flag, and has MU604.
func checkFeatureFlags(in Input, r *Report) {
	isSet, wasApplied := in.FeatureFlags.Enable(kops.APIServerNodes), in.Inspection.HasAPIServerNodesFlag
	hasNoDNS := in.usesGossip() || in.NeedsMigration() || in.Spec.UsesNoneDNS()
	hasFault := kops.PatchOf(in.MigrationKopsVersion()).Has(kops.EtcdNamesNeedGossip)
	if !isSet && !wasApplied || !hasNoDNS || !hasFault || len(in.Spec.GroupsOf(cluster.RoleAPIServer)) > 0 {
		return
	}

	cause := kops.FeatureFlagsVariable + " has"
	if wasApplied {
		cause = "the last update had the feature flag"
	}
	f := r.addFinding(flagEndsBackups, in.Spec.Name, "%s %s, with which etcd-manager takes no backups in DNS mode None", cause, kops.APIServerNodes.Name)

	f.Blocks = ToNone
	if in.reachedDNSMode() == cluster.None {
		f.Blocks = in.stageOfNextKops()
	}
	if wasApplied {
		f.Next += in.describeUpdateWithoutFlag()
	}
}

// describeUpdateWithoutFlag continues the advice to remove the feature flag APIServerNodes.
func (in Input) describeUpdateWithoutFlag() string {
	return fmt.Sprintf(". Then update and replace the control plane without that flag, with %s: %s",
		in.describeLastKopsVersion(), shell.Chain(in.update(), in.rollingUpdate("--instance-group-roles=control-plane")))
}

// UpdateWouldDropFlag reports whether a blocker is that the last update had a feature flag, which the operator has already removed. A
// preview then shows the flag's effects as changes to keep.
func (in Input) UpdateWouldDropFlag(blockers []Finding) bool {
	isAboutFlag := func(f Finding) bool { return f.ID == flagEndsBackups }
	return slices.ContainsFunc(blockers, isAboutFlag) && !in.FeatureFlags.Enable(kops.APIServerNodes)
}
