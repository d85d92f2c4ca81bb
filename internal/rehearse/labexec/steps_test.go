package labexec

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestEveryStepIsHandledOrRefusedByName(t *testing.T) {
	refused := []plan.StepID{
		plan.StepMakeBalancer, plan.StepHoldAddresses, plan.StepKeepDNSController, plan.StepReleaseDNSController,
		plan.StepPreserveHosts, plan.StepUnpreserveHosts, plan.StepDropClassic, plan.StepRestoreClassic, plan.StepDetachBalancer,
		plan.StepUpdateWorkersHeld, plan.StepUnexpose, // only a run via kOps has them
		plan.StepPublish, // which the planner never chooses
	}
	e := executor(t, gossiping(t))
	for _, id := range plan.StepIDs() {
		_, err := e.Actions(t.Context(), plan.Planned{ID: id})
		if want := slices.Contains(refused, id); (err != nil) != want {
			t.Errorf("step %s: error = %v, want refused = %v", id, err, want)
		} else if want && !strings.Contains(err.Error(), string(id)) {
			t.Errorf("step %s: error = %v, want one that names the step", id, err)
		}
	}
}
