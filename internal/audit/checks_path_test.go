package audit

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/unapplied"
)

func TestTheUpgradePathStartsFromTheAppliedKubernetesVersion(t *testing.T) {
	in := healthy()
	gossiping(&in)
	in.Version, in.Spec.KubernetesVersion = "1.28.5", "1.31.0"
	in.Inspection.LastUpdate.Completed = &unapplied.Completed{KubernetesVersion: "1.28.9"}
	if got, want := Run(in, nil).UpgradePath.Summary(), "upgrade in 3 stages, first to kOps 1.29.2 with Kubernetes 1.29.15"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestThePathHasTerraformsCommandsIfAGroupNamesATemplateVersion(t *testing.T) {
	for _, fixedVersion := range []bool{false, true} {
		in := healthy()
		gossiping(&in)
		in.Version, in.Spec.KubernetesVersion, in.Cloud.Groups[1].FixedVersion = "1.28.5", "1.28.9", fixedVersion

		path := Run(in, nil).UpgradePath
		for _, stage := range path.Stages {
			if slices.Contains(stage.Commands, "terraform apply") != fixedVersion {
				t.Errorf("with a fixed version %v, %s has %q", fixedVersion, stage, stage.Commands)
			}
		}
		if len(path.Assumed) > 0 {
			t.Errorf("the cloud was read, and the path assumes %q", path.Assumed)
		}
	}
}
