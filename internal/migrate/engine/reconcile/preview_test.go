package reconcile

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestShadowModeTellsNotYetFromFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, calls := newSetup(), 0
		always := func(name string, v journal.Verdict) Gate {
			return answers(name, 0, func() (journal.Verdict, string) { return v, "" })
		}
		s.during(plan.StepExpose, func(a *Action) {
			a.Gates = []Gate{always("to come", journal.Fail), always("true already", journal.Pass), always("unreadable", journal.Unknown)}
		})
		s.cfg.StepGates = func(plan.Planned) []Gate { return []Gate{always("before the step", journal.Unknown)} }
		s.cfg.Gates = []Gate{{Name: "custom", Check: func(context.Context) (journal.Verdict, string) { calls++; return journal.Fail, "" }}}
		p, err := DryRun(t.Context(), s.cfg, true)
		if err != nil {
			t.Fatal(err)
		}
		after := []PreviewGate{
			{Name: "to come", Verdict: journal.Fail, NotYet: true},
			{Name: "true already", Verdict: journal.Pass},
			{Name: "unreadable", Verdict: journal.Unknown},
			{Name: "custom", Verdict: journal.Fail, Custom: true},
		}
		if diff := cmp.Diff(after, p.Steps[0].Actions[0].Gates); diff != "" {
			t.Errorf("checks after the first action (-want +got):\n%s", diff)
		}
		now := []journal.GateResult{
			{Name: p.Steps[0].Preconditions[0].Description, Verdict: journal.Pass}, {Name: "before the step", Verdict: journal.Unknown}, {Name: "custom", Verdict: journal.Fail},
		}
		if diff := cmp.Diff(now, p.Checks); diff != "" {
			t.Errorf("checks that must pass now (-want +got):\n%s", diff)
		}
		if calls != 1 {
			t.Errorf("the custom check ran %d times, want once", calls)
		}
	})
}

func TestAForecastNamesEachInstanceOnceAndOnlyWhereItCan(t *testing.T) {
	var pl plan.Plan
	pl.Problem, pl.Replaced.Workers = newFakeCluster().problem(), 8
	a1, a2, b1 := journal.Machine{Group: "nodes-a", Name: "a1"}, journal.Machine{Group: "nodes-a", Name: "a2"}, journal.Machine{Group: "nodes-b", Name: "b1"}
	running := []journal.Machine{{Group: "control-plane", Name: "c1"}, b1, a2, a1}
	outdatedNow := []Action{{Group: "nodes-a", Node: "a2"}}
	var f forecast
	for i, want := range []struct {
		step      plan.StepID
		instances []journal.Machine
		total     int
	}{
		{plan.StepUpdateWorkers, nil, 0},
		{plan.StepCanary, []journal.Machine{a1, b1}, 2},
		{plan.StepRollWorkers, []journal.Machine{a2}, 1},
		{plan.StepUpdateWorkers, nil, 0},
		{plan.StepRollWorkers, nil, 4}, // those that the first replacement launches
	} {
		instances, total := f.nextReplacements(pl, plan.Planned{ID: want.step, Cost: plan.Cost{Replaced: 4}}, running, outdatedNow)
		if !cmp.Equal(instances, want.instances) || total != want.total {
			t.Errorf("step %d (%s) replaces %v of %d, want %v of %d", i+1, want.step, instances, total, want.instances, want.total)
		}
	}
}
