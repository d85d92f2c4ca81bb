package audit

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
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
	r.UpgradePath = upgrade.FindPathFromGossip(in.pathStart())
	migratesDirectly := r.UpgradePath != nil && r.UpgradePath.Migration != nil && r.UpgradePath.AfterMigration == nil

	next := kops.FirstReleaseWithoutGossip
	switch minor, ok := in.Spec.KubernetesMinor(); {
	case !ok:
		r.addNotChecked("whether Kubernetes is new enough: spec.kubernetesVersion %q is not a version number", humanize.Short(in.Spec.KubernetesVersion))
	case minor < kops.OldestKubernetes(next) && !migratesDirectly:
		r.addExpectation(kubernetesTopic, "kOps %s needs Kubernetes 1.%d. The migration does not upgrade Kubernetes, so that takes one more replacement of every node", next, kops.OldestKubernetes(next))
	}
	goal := upgrade.MigrationMinimum()
	if r.UpgradePath == nil {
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
	return upgrade.FindPath(in.pathStart(), goal)
}

// isTooOld reports whether the cluster has finding [TooOld].
func (in Input) isTooOld() bool {
	return in.usesGossip() && upgrade.IsNeeded(in.appliedSpec(), in.Version, upgrade.MigrationMinimum())
}

func (in Input) pathStart() upgrade.Start {
	return upgrade.Start{
		Cluster: in.appliedSpec(), Spec: in.Manifest.Spec, KopsVersion: in.Version, Shell: in.shellWithoutOverrides(), Images: in.imagesOfGroups,
		Terraform:        cloud.SignOfTerraform(in.Spec, in.Cloud),
		TerraformUnknown: kops.On(in.Spec.Cloud).TerraformResource != "" && (in.Spec.Cloud != cluster.AWS || in.Cloud == nil || len(in.Cloud.Groups) == 0),
	}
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

// imagesOfGroups returns what is known about each instance group's image. A group without spec.image follows kOps's default, and needs
// no change.
func (in Input) imagesOfGroups() (all []upgrade.Image) {
	for _, g := range in.Spec.Groups {
		if g.Image == "" {
			continue
		}

		c := imageCheck{in: in, group: g}
		image := upgrade.Image{Group: g.Name, Name: g.Image, ARM: c.isARM(), Bastion: g.Role == cluster.RoleBastion}
		if os := in.osOfGroup(g); os.known {
			image.OS = os.OS
		}

		id, ami := c.templateAMI()
		isNamed := !kops.IsDynamicImage(g.Image) && !isAMIID(g.Image)
		switch {
		case in.Inspection.Images[g.Image].Unusable != "", isNamed && ami.Unusable != "":
			image.State = upgrade.Gone
		case c.isDeprecated():
			image.State, image.ID = upgrade.Deprecated, id
		case namesAMI(g.Image, ami):
			image.State = upgrade.Found
		}
		all = append(all, image)
	}

	return all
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
