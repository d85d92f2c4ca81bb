package plan

import (
	"strings"
	"testing"
)

func TestTheEstimateIncludesTheWaitsForLoadBalancers(t *testing.T) {
	for _, c := range []struct{ workers, waits, minutes int }{{1, 1, 3}, {20, 2, 6}, {2, 30, 6}} {
		p := Gossiping(3, c.workers)
		without := MustPlan(t, p)
		p.TrafficWaits = c.waits
		with := MustPlan(t, p)

		saysSo := false
		for _, s := range with.Steps {
			saysSo = saysSo || strings.Contains(s.Why, "load balancers of applications")
		}
		if added := with.Cost.Minutes - without.Cost.Minutes; added != c.minutes || !saysSo {
			t.Errorf("%d waits add %d min for %d workers, and a step says so: %t; want %d min", c.waits, added, c.workers, saysSo, c.minutes)
		}
	}
}
