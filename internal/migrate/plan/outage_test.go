package plan

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The counterexample of the same plan without the announcement.
func TestTheClassicLoadBalancerLosesItsTargetsBeforeThereIsAnother(t *testing.T) {
	p := ClassicByKops()
	steps := p.stepsOf(t, IDs(MustPlan(t, p).Steps))
	steps[0].Outage = ""
	all := mustCheck(t, p, steps)
	i := slices.IndexFunc(all, func(v Violation) bool { return v.Invariant == ExternalClients.String() })
	if i < 0 {
		t.Fatalf("not found among %+v", all)
	}
	want := Violation{Invariant: "people", Step: 1, Trace: []string{
		"kOps deregisters all instances from the Classic Load Balancer",
		"no load balancer serves the API any more -> kubectl and CI lose the API",
	}}
	if diff := cmp.Diff(want, all[i]); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Without an announcement there is no order at all: the search finds no way around
// it.
func TestNoOrderAvoidsTheOutageThatKopsCauses(t *testing.T) {
	p := ClassicByKops()
	steps := p.forwardSteps()
	for i := range steps {
		steps[i].Outage = ""
	}
	s := &searcher{p: p, steps: steps, explorer: newExplorer(t.Context(), p)}
	if n, err := s.search(s.root(p.Starts), p.IsGoal); err != nil || n != nil {
		t.Errorf("a plan of %d steps, %v", len(n.path()), err)
	}
}

// An outage that outlasts its step was not announced.
func TestAnAnnouncedOutageEndsWithItsStep(t *testing.T) {
	p := ClassicByKops()
	steps := p.stepsOf(t, IDs(MustPlan(t, p).Steps))
	steps[0].phases = steps[0].phases[:2] // the API never answers
	v := mustCheck(t, p, ungate(steps))
	if len(v) == 0 || v[0].Invariant != ExternalClients.String() || v[0].Step != 1 || len(v[0].Trace) < 2 {
		t.Errorf("got %+v, want that external clients lose the API at the end of step 1", v)
	}
}
