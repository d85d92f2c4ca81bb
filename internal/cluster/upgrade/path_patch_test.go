package upgrade

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestNoStageReconcilesWithAKopsThatDeletesNodePools(t *testing.T) {
	start := startAt(t, "1.36.2", "1.31.1", "karpenter: {enabled: true}")
	stages := FindPath(start, kops.Versions{Kops: kops.Release136, Kubernetes: 32}).Stages
	if len(stages) != 1 || !strings.Contains(strings.Join(stages[0].Commands, "\n"), "reconcile cluster") {
		t.Fatalf("the stages are %+v; want one with kops reconcile", stages)
	}

	if version := stages[0].KopsVersion; kops.PatchOf(version).Has(kops.PrunesKarpenterObjects) {
		t.Errorf("the stage has kOps %s", version)
	}
}
