package reconcile

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/report"
)

func TestShadowModeTellsNotYetFromFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, calls := newScene(), 0
		always := func(name string, v report.Verdict) Gate {
			return answers(name, 0, func() (report.Verdict, string) { return v, "" })
		}
		s.during(plan.StepExpose, func(a *Action) {
			a.Gates = []Gate{always("to come", report.Fail), always("true already", report.Pass), always("unreadable", report.Unknown)}
		})
		s.cfg.StepGates = func(plan.Planned) []Gate { return []Gate{always("before the step", report.Unknown)} }
		s.cfg.Gates = []Gate{{Name: "custom", Check: func(context.Context) (report.Verdict, string) { calls++; return report.Fail, "" }}}
		p, err := DryRun(t.Context(), s.cfg, true)
		if err != nil {
			t.Fatal(err)
		}
		after := []PreviewGate{
			{Gate: report.Gate{Name: "to come", Verdict: report.Fail}, NotYet: true},
			{Gate: report.Gate{Name: "true already", Verdict: report.Pass}},
			{Gate: report.Gate{Name: "unreadable", Verdict: report.Unknown}},
			{Gate: report.Gate{Name: "custom", Verdict: report.Fail}, Custom: true},
		}
		if diff := cmp.Diff(after, p.Steps[0].Actions[0].Gates); diff != "" {
			t.Errorf("checks after the first action (-want +got):\n%s", diff)
		}
		now := []report.Gate{
			{Name: p.Steps[0].Needs[0].Says, Verdict: report.Pass}, {Name: "before the step", Verdict: report.Unknown}, {Name: "custom", Verdict: report.Fail},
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
	a1, a2, b1 := report.Machine{Group: "nodes-a", Name: "a1"}, report.Machine{Group: "nodes-a", Name: "a2"}, report.Machine{Group: "nodes-b", Name: "b1"}
	running := []report.Machine{{Group: "control-plane", Name: "c1"}, b1, a2, a1}
	outdatedNow := []Action{{Group: "nodes-a", Node: "a2"}}
	var f forecast
	for i, want := range []struct {
		step      string
		instances []report.Machine
		total     int
	}{
		{plan.StepUpdateWorkers, nil, 0},
		{plan.StepCanary, []report.Machine{a1, b1}, 2},
		{plan.StepRollWorkers, []report.Machine{a2}, 1},
		{plan.StepUpdateWorkers, nil, 0},
		{plan.StepRollWorkers, nil, 4}, // those that the first replacement launches
	} {
		instances, total := f.next(pl, plan.Planned{ID: want.step, Cost: plan.Cost{Replaced: 4}}, running, outdatedNow)
		if !cmp.Equal(instances, want.instances) || total != want.total {
			t.Errorf("step %d (%s) replaces %v of %d, want %v of %d", i+1, want.step, instances, total, want.instances, want.total)
		}
	}
}
