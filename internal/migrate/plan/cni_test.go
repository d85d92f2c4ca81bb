package plan

import (
	"strings"
	"testing"
)

func TestTheEstimateIncludesTheRolloutOfTheCNI(t *testing.T) {
	for via, want := range map[Executor]struct {
		step    StepID
		minutes int
	}{Kops: {StepCanary, 4}, Terraform: {StepRollControlPlane, 69}} {
		p := Gossiping(3, 100)
		p.Via = via
		without := MustPlan(t, p)
		p.CNIRestarts = 103
		with := MustPlan(t, p)

		s, err := with.FindStep(string(want.step))
		if err != nil {
			t.Fatal(err)
		}
		if added := with.Cost.Minutes - without.Cost.Minutes; added != want.minutes || !strings.Contains(s.Why, "for the CNI to restart its pods") {
			t.Errorf("via %s, the rollout adds %d min, and %s says: %s", via, added, want.step, s.Why)
		}
	}
}
