package plan

import (
	"slices"
	"testing"
)

// dns-controller overwrites a temporary gossip record, and the two writers then back off from each other.
func TestNoPlanPublishesGossipRecordWhileDNSControllerRuns(t *testing.T) {
	p := Gossiping(3, 3)
	if slices.ContainsFunc(p.forwardSteps(), func(s Step) bool { return s.ID == StepPublish }) {
		t.Errorf("the planner may choose step %s", StepPublish)
	}
	if steps := IDs(MustPlan(t, p).Steps); !slices.Contains(steps, StepKeepDNSController) {
		t.Errorf("the plan does not keep dns-controller: %v", steps)
	}
}
