package limit

import (
	"fmt"
	"testing"
	"time"
)

func TestEstimateFollowsTheBatches(t *testing.T) {
	type group struct{ old, new, surge int }
	for name, test := range map[string]struct {
		maxAway        Amount
		groups         []group
		canaries, rest time.Duration // in replacements
	}{
		"no groups":                         {},
		"nothing to replace":                {Amount{N: 5}, []group{{0, 9, 1}, {0, 0, 1}}, 0, 0},
		"one at a time":                     {Amount{}, []group{{20, 0, 1}, {10, 0, 1}}, 2, 28},
		"1, then 10 times 30":               {Amount{10, true}, []group{{300, 0, 1}}, 1, 10},
		"the canaries go side by side":      {Amount{10, true}, []group{{100, 0, 1}, {100, 0, 1}, {100, 0, 1}}, 1, 10},
		"a half-done group needs no canary": {Amount{N: 30}, []group{{60, 240, 1}}, 0, 2},
		"the slowest group sets the time":   {Amount{}, []group{{100, 0, 25}, {40, 0, 1}}, 1, 39},
	} {
		var groups []Group
		var progress []Progress
		for i, g := range test.groups {
			groups = append(groups, Group{Name: fmt.Sprint(i), Size: g.old + g.new, Spec: Budget{Surge: g.surge}})
			progress = append(progress, Progress{Name: fmt.Sprint(i), Old: g.old, New: g.new})
		}
		if canaries, rest := Estimate(Resolve(test.maxAway, groups), progress, 1); canaries != test.canaries || rest != test.rest {
			t.Errorf("%s: got %d + %d, want %d + %d", name, canaries, rest, test.canaries, test.rest)
		}
	}
}

// With a cost of groups times batches, this would take 10^10 steps.
func TestEstimateCopesWithManyGroupsAndBatches(t *testing.T) {
	groups := make([]Progress, 50_000)
	for i := range groups {
		groups[i].Old = 4
	}
	if canaries, rest := Estimate(Limits{Total: 1}, groups, 1); canaries != 50_000 || rest != 150_000 {
		t.Errorf("got %d + %d, want one node after the other", canaries, rest)
	}
}
