package audit

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// TooOld is the finding of a cluster that has a [Report.UpgradePath].
const TooOld = "MU706"

// checkOldVersions reports a cluster whose kOps or Kubernetes is too old for a migration to start.
func checkOldVersions(in Input, r *Report) {
	if !in.usesGossip() {
		return
	}
	next := kops.FirstReleaseWithoutGossip
	switch minor, ok := in.Spec.KubernetesMinor(); {
	case !ok:
		r.addNotChecked("whether Kubernetes is new enough: spec.kubernetesVersion %q is not a version number", humanize.Short(in.Spec.KubernetesVersion))
	case minor < kops.OldestKubernetes(next):
		r.addExpectation(kubernetesTopic, "kOps %s needs Kubernetes 1.%d. The migration does not upgrade Kubernetes, so that takes one more replacement of every node", next, kops.OldestKubernetes(next))
	}
	goal := upgrade.MigrationMinimum()
	if r.UpgradePath = in.upgradePathTo(goal); r.UpgradePath == nil {
		return
	}
	if minor, _ := in.appliedSpec().KubernetesMinor(); minor < goal.Kubernetes {
		r.addNotChecked("whether workloads use APIs that Kubernetes removes on the upgrade path")
	}
	r.Assumed = append(r.Assumed, r.UpgradePath.Assumed...)
	f := r.addFinding(TooOld, in.Spec.Name, "the cluster has %s, and a migration needs at least kOps %s and Kubernetes 1.%d", in.describeKopsAndKubernetesVersions(), goal.Kops, goal.Kubernetes)
	if f.Next = r.UpgradePath.Summary(); len(r.UpgradePath.Stages) > 0 {
		f.Next += " (muster audit cluster prints the upgrade path)"
	}
}

// upgradePathTo returns the upgrade path to at least the given versions; nil if the cluster has them.
func (in Input) upgradePathTo(goal kops.Versions) *upgrade.Path {
	return upgrade.FindPath(upgrade.Start{Cluster: in.appliedSpec(), Spec: in.Manifest.Spec, KopsVersion: in.Version, Shell: in.Shell(), Systems: in.osByGroup}, goal)
}

// appliedSpec returns the spec with the Kubernetes version that the control plane has, if a newer one was never applied: a path
// from that one would skip versions.
func (in Input) appliedSpec() *cluster.Cluster {
	want := unapplied.Version(in.Spec.KubernetesVersion)
	applied := in.appliedKubernetesVersion(want)
	if !isOlderVersion(applied, want) {
		return in.Spec
	}
	spec := *in.Spec
	spec.KubernetesVersion = applied
	return &spec
}

// osByGroup returns the operating system of each instance group that runs nodeup, if it is known. A group without
// spec.image follows kOps's default, and needs no change.
func (in Input) osByGroup() map[string]kops.OS {
	systems := map[string]kops.OS{}
	for _, g := range in.Spec.Groups {
		if os := in.osOfGroup(g); os.known && g.Image != "" && g.Role != cluster.RoleBastion {
			systems[g.Name] = os.OS
		}
	}
	return systems
}

func (in Input) describeKopsAndKubernetesVersions() string {
	var known []string
	if r, err := kops.ParseAnyRelease(in.Version); err == nil {
		known = append(known, "kOps "+r.String())
	}
	if minor, ok := in.appliedSpec().KubernetesMinor(); ok {
		known = append(known, fmt.Sprintf("Kubernetes 1.%d", minor))
	}
	return strings.Join(known, " and ")
}

// PathInstructions says how to read the stages of an upgrade path.
const PathInstructions = "The path follows from kOps's source and release notes, and has not been run on a cluster with nodes. Finish each stage before the next. " +
	"Make the changes listed for a stage beforehand, with the previous stage's kOps, unless they say otherwise. Then run the commands. " +
	"Save the stage's kOps from https://github.com/kubernetes/kops/releases as kops-VERSION in your PATH."
