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

func TestAStageNamesWhatTheAddonsOfItsPatchBreak(t *testing.T) {
	const calico, certManager = "networking: {calico: {}}", "certManager: {enabled: true}"
	latest := kops.Release136.LatestVersion()
	for _, tt := range []struct {
		last, fields, text string
		isNamed            bool
	}{
		{"1.36.2", calico, "AdminNetworkPolicies", true},
		{"1.36.2", certManager, "cert-manager-tokenrequest", true},
		{"1.36.2", "networking: {cilium: {}}", "AdminNetworkPolicies", false},
		{latest, calico, "AdminNetworkPolicies", false},
		{latest, certManager, "cert-manager-tokenrequest", false},
	} {
		stages := FindPath(startAt(t, tt.last, "1.31.1", tt.fields), kops.Versions{Kops: kops.Release136, Kubernetes: 32}).Stages
		if got := stagesNaming(stages, tt.text); (got == latest) != tt.isNamed {
			t.Errorf("%+v: it is named at kOps %q", tt, got)
		}
	}
}
