package plan

import (
	"strings"
	"testing"
)

func TestTheEstimateIncludesTheRolloutOfTheCNI(t *testing.T) {
	for via, want := range map[Executor]StepID{Kops: StepCanary, Terraform: StepRollControlPlane} {
		p := Gossiping(3, 100)
		p.Via = via
		without := MustPlan(t, p)
		p.CNIRestarts = 103
		with := MustPlan(t, p)

		s, err := with.FindStep(string(want))
		if err != nil {
			t.Fatal(err)
		}
		if added := with.Cost.Minutes - without.Cost.Minutes; added != 69 || !strings.Contains(s.Why, "for the CNI to restart its pods") {
			t.Errorf("via %s, the rollout adds %d min, and %s says: %s", via, added, want, s.Why)
		}
	}
}
