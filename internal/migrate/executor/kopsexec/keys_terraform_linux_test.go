package kopsexec_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

const protectsKeys = "--lifecycle-overrides=Keypair=ExistsAndValidates,Secret=ExistsAndValidates"

func TestNothingIsAppliedIfGeneratingHasReplacedAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.restoreCA()
		s.duringNextUpdate(s.replaceCA)

		r, _ := s.runUntil(plan.StepCanary, s.newProcess())
		s.wantKeysChanged(r, caKeyset+" was overwritten during an update")
		if calls := s.calls(); strings.Contains(calls, "apply") {
			t.Errorf("Terraform ran %q", calls)
		}

		// An override would take the volumes out of the files, and Terraform would destroy them.
		if generate := s.generated[0]; !strings.Contains(generate, protectsKeys) || strings.Contains(generate, "Volume") {
			t.Errorf("kOps ran with %s", generate)
		}
	})
}

func TestNoFlagAllowsTerraformToReplaceAVolumeOfEtcd(t *testing.T) {
	const volume = "aws_ebs_volume.a-etcd-main-lyra-k8s-local"

	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.config.Allow = []string{volume}
		s.addresses = append(s.addresses, volume)
		s.plans(map[string]string{volume: "delete"})

		r, _ := s.runUntil(plan.StepCanary, s.newProcess())
		if calls := s.calls(); !strings.Contains(r.Why, "would delete "+volume+", a volume of etcd") || strings.Contains(calls, "apply") {
			t.Errorf("Terraform ran %q, and the run ended with: %s", calls, r.Why)
		}
	})
}
