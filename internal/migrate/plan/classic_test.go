package plan

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

func TestTheOldAddressServesUntilTheLastStep(t *testing.T) {
	for name, change := range map[string]func(*Problem){
		"from kOps 1.34": func(p *Problem) { p.PreviousKops = "1.34.3" },
		"from kOps 1.35": func(p *Problem) { p.PreviousKops = "1.35.2" },
		"from kOps 1.36": func(p *Problem) { p.PreviousKops, p.Starts[0].State.ControlPlaneOldNodeup = "1.36.2", false },
		"to kOps 1.37":   func(p *Problem) { p.ToKops = kops.Release137 },
		"with Terraform": func(p *Problem) { p.Via = Terraform },
	} {
		t.Run(name, func(t *testing.T) {
			pl := MustPlan(t, With(ClassicByKops(), change))
			steps := IDs(pl.Steps)
			if steps[0] != StepMakeBalancer || steps[len(steps)-1] != StepDropClassic || !pl.Steps[len(steps)-1].NeedsApproval || len(pl.Certificate.Outages) > 0 {
				t.Fatalf("steps %v, with the downtime %v", steps, pl.Certificate.Outages)
			}
			for _, r := range pl.Rollbacks[:slices.Index(steps, StepScrub)] {
				class := slices.Index(r.Steps, StepRestoreClassic)
				restores := slices.IndexFunc(r.Steps, func(id StepID) bool { return id.Restores() != "" })
				if class < 0 || restores >= 0 && restores < class || r.Steps[len(r.Steps)-1] != StepDetachBalancer {
					t.Errorf("the rollback after step %d has the steps %v; %s", r.After, r.Steps, r.WhyImpossible)
				}
			}
		})
	}
}

func TestKops136CreatesTheNLBWithoutTouchingWorkers(t *testing.T) {
	p := With(ClassicByKops(), func(p *Problem) { p.PreviousKops = "1.36.2" })
	if u := p.BalancerUpdate(); !u.LeavesOutWorkers() || !slices.Contains(u.Skips, kops.IAMRolePolicyTask) {
		t.Errorf("the update is %+v", u)
	}
}

func TestAnEmptyClassicLoadBalancerDoesNotLimitTheRollback(t *testing.T) {
	hybrid := func(s *State) {
		s.WorkerTemplates, s.RunningWorkers, s.NLBServesKopsController = ClassSet(Hybrid), ClassSet(Hybrid), true
		s.WorkersCanListInstances, s.ControlPlaneOldNodeup, s.ClassicLBExists, s.ClassicLBEmptied = false, false, true, true
	}
	p := With(Gossiping(3, 20).Starting(hybrid), func(p *Problem) { p.From = cluster.Hybrid })
	pl := MustPlan(t, p)
	steps := IDs(pl.Steps)
	if limit := pl.firstWithoutRollback(); steps[len(steps)-1] != StepDropClassic || steps[limit-1] != StepScrub || len(p.UnavoidableDowntime()) > 0 {
		t.Errorf("steps %v, no rollback from step %d on, downtime %v", steps, limit, p.UnavoidableDowntime())
	}
}

// The control plane's certificate gets the NLB's name only when its nodes are replaced.
func TestAPlanToHybridKeepsTheClassicLoadBalancer(t *testing.T) {
	if steps := IDs(MustPlan(t, With(ClassicByKops(), func(p *Problem) { p.To = cluster.Hybrid })).Steps); slices.Contains(steps, StepDropClassic) {
		t.Errorf("steps %v", steps)
	}
}
