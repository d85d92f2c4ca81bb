package audit

import (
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
