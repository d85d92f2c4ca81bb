package migratecmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func planThatSetsNoneSecond() plan.File {
	return plan.File{Steps: []plan.Planned{{ID: plan.StepExpose}, {ID: plan.StepSetNone}, {ID: plan.StepUpdateWorkers}}}
}

func TestOnlyARunThatEditedTheSpecEndsWithAReminder(t *testing.T) {
	for _, tt := range []struct {
		ended       string
		reached, to int
		want        bool
	}{
		{runstate.EndedDone, 0, 0, true},
		{runstate.EndedWaiting, 3, 0, false},
		{runstate.EndedRolledBack, 3, 0, true},
		{runstate.EndedRolledBack, 3, 2, false},
		{runstate.EndedRolledBack, 1, 0, false},
		{runstate.EndedAborted, 1, 0, false},
		{runstate.EndedAborted, 2, 0, true},
	} {
		var o reconcileOptions
		o.Name = "atlas.k8s.local"
		var out strings.Builder
		o.remindOfSpecChanges(&out, reconcile.Result{Ended: tt.ended, Reached: tt.reached}, reconcile.Config{Plan: planThatSetsNoneSecond(), To: tt.to}, tt.reached)
		if got := strings.Contains(out.String(), "muster reconcile spec-changes atlas.k8s.local"); got != tt.want {
			t.Errorf("%+v: %q", tt, out.String())
		}
	}
}

func TestSpecChangesFollowTheDirectionOfTheRun(t *testing.T) {
	for direction, want := range map[journal.Direction]int{"": 3, journal.Forward: 3, journal.Back: 1, journal.Abort: 2} {
		if got := stepsKept(planThatSetsNoneSecond(), runstate.Status{Pass: runstate.Pass{Direction: direction, After: 1}, Reached: 2}); got != want {
			t.Errorf("%q: %d steps are kept, want %d", direction, got, want)
		}
	}
}
