package migratecmd

import (
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestAStepMayBeAppliedOnlyOnceTheRunHasBegunIt(t *testing.T) {
	pass := runstate.Pass{Done: 1, Steps: []plan.Planned{{ID: plan.StepUpdateWorkers}, {ID: plan.StepNarrow}, {ID: plan.StepDropClassic}}}
	for _, tt := range []struct {
		step        plan.StepID
		begun, want bool
	}{
		{plan.StepUpdateWorkers, false, true},
		{plan.StepNarrow, false, false}, // it waits for approval
		{plan.StepNarrow, true, true},
		{plan.StepDropClassic, true, false},
		{plan.StepRestoreWorkers, true, false},
	} {
		if got := hasBegun(runstate.Status{Pass: pass, Begun: tt.begun}, tt.step); got != tt.want {
			t.Errorf("%+v: %t", tt, got)
		}
	}
}
