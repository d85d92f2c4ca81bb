package manualexec

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestEveryStepIsHandledOrRefusedByName(t *testing.T) {
	refused := []plan.StepID{
		plan.StepKeepDNSController, plan.StepReleaseDNSController, plan.StepUpdateWorkersHeld, plan.StepPreserveHosts, plan.StepUnpreserveHosts,
	}
	p := found(t).Problem
	p.Starts[0].State.ClassicLBExists, p.Starts[0].State.SpecHasClassic = true, true
	e := New(Config{Problem: p, Observe: (&fakeCluster{}).observe})
	for _, id := range plan.StepIDs() {
		_, err := e.Actions(t.Context(), plan.Planned{ID: id})
		if want := slices.Contains(refused, id); (err != nil) != want {
			t.Errorf("step %s: error = %v, want refused = %v", id, err, want)
		} else if want && !strings.Contains(err.Error(), string(id)) {
			t.Errorf("step %s: error = %v, want one that names the step", id, err)
		}
	}
}
