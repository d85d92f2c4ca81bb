package audit

import (
	"cmp"

	"github.com/muster-dev/muster/internal/kops"
)

// migrationRelease returns the release of kOps that is to migrate the cluster.
func (in Input) migrationRelease() kops.Release { return cmp.Or(in.ToKops, kops.MigrationRelease) }

// MigrationKopsVersion returns the version of kOps that migrates the cluster.
func (in Input) MigrationKopsVersion() string { return in.kopsVersionOf(in.migrationRelease()) }

// kopsVersionOf returns the patch of a release that would update the cluster: that of the chosen binary, or the one that Muster advises.
func (in Input) kopsVersionOf(r kops.Release) string {
	return r.VersionOr(cmp.Or(in.Inspection.Previews.KopsVersion, in.KopsVersion), in.Version)
}

// stageOfNextKops returns what is blocked by something that only the first kOps without gossip refuses.
func (in Input) stageOfNextKops() Stage {
	if in.migrationRelease().Has(kops.Gossip) {
		return ToKops137
	}
	return ToNone
}

// kubernetesTopic is that of the expectation that Kubernetes is too old for the first kOps without gossip.
const kubernetesTopic = "Kubernetes version"

// NeededForNextKops returns what the first kOps without gossip needs and a migration does not do, one line each.
func (r Report) NeededForNextKops() (all []string) {
	for _, e := range r.Expect {
		if e.Topic == kubernetesTopic {
			all = append(all, e.Text)
		}
	}
	for _, f := range r.Findings {
		if f.Blocks == ToKops137 && f.ResolvedBy == Unresolved {
			all = append(all, f.Summary(r.Cluster))
		}
	}
	return all
}
