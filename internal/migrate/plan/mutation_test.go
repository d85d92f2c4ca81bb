package plan

import (
	"fmt"
	"slices"
	"testing"
)

// Each invariant has seeded bugs: it must reject the proven plan once one thing is
// taken out of the model. A checker that accepts these would accept anything.
func TestEveryInvariantCatchesASeededBug(t *testing.T) {
	drop := func(id StepID) func(*testing.T, *Problem, []Step) []Step {
		return func(t *testing.T, _ *Problem, steps []Step) []Step {
			i := slices.IndexFunc(steps, func(s Step) bool { return s.ID == id })
			if i < 0 {
				t.Fatalf("no step %q to drop", id)
			}
			return slices.Delete(steps, i, i+1)
		}
	}
	// dropEffect keeps the step but removes one of its phases.
	dropEffect := func(id StepID, phase int) func(*testing.T, *Problem, []Step) []Step {
		return func(t *testing.T, _ *Problem, steps []Step) []Step {
			i := slices.IndexFunc(steps, func(s Step) bool { return s.ID == id })
			steps[i].phases = slices.Delete(slices.Clone(steps[i].phases), phase, phase+1)
			return steps
		}
	}
	early := func(id StepID) func(*testing.T, *Problem, []Step) []Step {
		return func(t *testing.T, _ *Problem, steps []Step) []Step {
			i := slices.IndexFunc(steps, func(s Step) bool { return s.ID == id })
			moved := steps[i]
			moved.preconditions = nil // its precondition would stop it
			return slices.Insert(slices.Delete(steps, i, i+1), 0, moved)
		}
	}
	for _, test := range []struct {
		bug       string
		invariant Invariant
		via       Executor
		seed      func(*testing.T, *Problem, []Step) []Step
	}{
		{"dns-controller is said to be kept and is not", Publisher, Kops, dropEffect("keep-dns-controller", 0)},
		{"dns-controller is removed before the workers are replaced", Publisher, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			return moveBefore(t, s, "remove-dns-controller", "canary")
		}},
		{"dns-controller is removed first", Publisher, Lab, early("remove-dns-controller")},
		{"the control plane is updated first", Publisher, Lab, func(t *testing.T, p *Problem, s []Step) []Step {
			return moveBefore(t, s, "update-control-plane", "update-workers")
		}},
		{"no policy bridges the narrowed role", Boot, Kops, drop("add-policy")},
		{"the policy is added without an effect", Boot, Kops, dropEffect("add-policy", 0)},
		{"the policy goes before the workers are replaced", Boot, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			return moveBefore(t, s, "remove-policy", "roll-workers")
		}},
		{"the control plane's role gets no policy", Boot, Kops, dropEffect("add-policy", 1)},
		{"the policy goes before the control plane's launch templates are updated", Boot, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			return moveBefore(t, s, "remove-policy", "update-control-plane")
		}},
		{"dns-controller goes before the control plane's launch templates are updated", Publisher, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			return moveBefore(t, s, "remove-dns-controller", "update-control-plane")
		}},
		{"the control plane is sent through its own load balancer", Steady, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			return slices.Insert(s, 2, p.publishRecordStep())
		}},
		{"the role is narrowed before the workers are replaced", Boot, Lab, early("narrow")},
		{"the load balancer's new port is not there", Boot, Lab, func(t *testing.T, p *Problem, s []Step) []Step {
			return ungate(dropEffect("expose", 0)(t, p, s))
		}},
		{"the load balancer forgets its port while workers depend on it", Boot, Lab, func(t *testing.T, p *Problem, s []Step) []Step {
			return append(s, Step{ID: "seeded", phases: []transition{newPhase("", func(_ *Problem, s *State) { s.NLBServesKopsController = false })}})
		}},
		{"the load balancer is deleted while workers depend on it", Steady, Lab, func(t *testing.T, p *Problem, s []Step) []Step {
			return append(s, Step{ID: "seeded", phases: []transition{newPhase("", func(_ *Problem, s *State) { s.NLBExists = false })}})
		}},
		{"the publisher goes and nothing bridges, until every address is stale", Steady, Kops, drop("keep-dns-controller")},
		{"control-plane nodes are replaced two at a time", Quorum, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			i := slices.IndexFunc(s, func(s Step) bool { return s.ID == "roll-control-plane" })
			s[i].phases = []transition{replaceControlPlaneNodes(2)}
			return s
		}},
		{"the workers' role is widened", Privilege, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			i := slices.IndexFunc(s, func(s Step) bool { return s.ID == "roll-control-plane" })
			return slices.Insert(s, i, p.seededWidening())
		}},
		{"the bridge policy stays", Privilege, Kops, drop("remove-policy")},
		{"the classic load balancer goes before there is another", ExternalClients, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			return moveBefore(t, s, "drop-classic", "make-balancer")
		}},
		{"the other load balancer is made without a target", ExternalClients, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			return ungate(dropEffect("make-balancer", 2)(t, p, s))
		}},
		{"kOps takes the classic one's targets", ExternalClients, Kops, func(t *testing.T, p *Problem, s []Step) []Step {
			s[0].phases = slices.Insert(s[0].phases, 1, newPhase("seeded", func(_ *Problem, s *State) { s.ClassicLBEmptied = true }))
			return s
		}},
		{"the classic load balancer goes where there never is another", ExternalClients, Lab, func(t *testing.T, p *Problem, s []Step) []Step {
			return ungate(append(s, p.deleteClassicLoadBalancerStep()))
		}},
	} {
		t.Run(fmt.Sprintf("%s: %s", test.invariant, test.bug), func(t *testing.T) {
			p := Gossiping(3, 20)
			p.Via = test.via
			if test.invariant == ExternalClients {
				p = WithClassic(test.via)
			}
			if test.invariant == Privilege {
				p.Starting(func(s *State) { s.WorkersCanListInstances = test.bug == "the bridge policy stays" })
				if !p.firstStartState().WorkersCanListInstances {
					p.Starting(func(s *State) {
						s.WorkerTemplates, s.RunningWorkers, s.NLBServesKopsController = ClassSet(Hybrid), ClassSet(Hybrid), true
					})
				}
			}
			steps := p.stepsOf(t, IDs(MustPlan(t, p).Steps))
			if v := mustCheck(t, p, slices.Clone(steps)); len(v) > 0 {
				t.Fatalf("the plan without the bug violates %+v", v[0])
			}
			all := mustCheck(t, p, test.seed(t, p, slices.Clone(steps)))
			if !slices.ContainsFunc(all, func(v Violation) bool { return v.Invariant == test.invariant.String() }) {
				t.Errorf("the bug passes; found only %+v", all)
			}
			for _, v := range all {
				if len(v.Trace) == 0 {
					t.Errorf("no trace for %+v", v)
				}
			}
		})
	}
}

func (p *Problem) seededWidening() Step {
	return Step{ID: "seeded", phases: []transition{newPhase("", func(_ *Problem, s *State) { s.WorkersCanListInstances = true })}}
}

// moveBefore moves a step before another, without its preconditions.
func moveBefore(t *testing.T, steps []Step, id, before StepID) []Step {
	t.Helper()
	i := slices.IndexFunc(steps, func(s Step) bool { return s.ID == id })
	moved := steps[i]
	moved.preconditions = nil
	steps = slices.Delete(steps, i, i+1)
	j := slices.IndexFunc(steps, func(s Step) bool { return s.ID == before })
	return slices.Insert(steps, j, moved)
}

// ungate removes every precondition.
func ungate(steps []Step) []Step {
	for i := range steps {
		steps[i].preconditions = nil
	}
	return steps
}

// Without the preconditions the planner must still never return a plan that violates
// an invariant: preconditions only save work; the invariants make it safe.
func TestWithoutPreconditionsThePlannerIsStillSafe(t *testing.T) {
	p := Gossiping(3, 20)
	s := &searcher{p: p, steps: ungate(p.forwardSteps()), explorer: newExplorer(t.Context(), p)}
	n, err := s.search(s.root(p.Starts), p.IsGoal)
	if err != nil {
		t.Fatal(err)
	}
	if n == nil {
		t.Fatal("no plan")
	}
	if all := mustCheck(t, p, s.stepsAtIndices(n.path())); len(all) > 0 {
		t.Errorf("a plan was returned that violates %+v", all[0])
	}
}
