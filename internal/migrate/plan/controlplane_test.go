package plan

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

// An earlier release ended a plan to hybrid with launch templates of kOps 1.35 under a role of kOps 1.36.
func TestAControlPlaneThatCannotLaunchIsRepairedBeforeAnyWorkerIsReplaced(t *testing.T) {
	for to, want := range map[cluster.DNSMode]string{
		cluster.Hybrid: "prove update-control-plane",
		cluster.None:   "prove set-none update-control-plane canary",
	} {
		p := With(Gossiping(3, 3), func(p *Problem) { p.From, p.To = cluster.Hybrid, to }).Starting(func(s *State) {
			s.WorkerTemplates, s.RunningWorkers, s.WorkersCanListInstances, s.NLBServesKopsController, s.ControlPlaneRoleLacksRandom = ClassSet(Hybrid), ClassSet(Hybrid), false, true, true
		})
		pl := MustPlan(t, p)
		if got := strings.Join(StepNames(pl), " "); !strings.HasPrefix(got, want) {
			t.Errorf("to %s: %s, want %s ...", to, got, want)
		}
		if excused := strings.Join(pl.Certificate.Excused, "\n"); !strings.Contains(excused, "kms:GenerateRandom") {
			t.Errorf("to %s: the plan does not say what is broken already: %q", to, excused)
		}
		for _, back := range pl.Rollbacks {
			if back.WhyImpossible != "" && !pl.Steps[back.After-1].Irreversible {
				t.Errorf("to %s: no rollback after step %d: %s", to, back.After, back.WhyImpossible)
			}
		}
	}
}

func TestATemporaryGossipRecordCanBeLost(t *testing.T) {
	p := Gossiping(3, 3)
	steps := p.stepsOf(t, []StepID{StepExpose, StepProve, StepPublish, StepAddPolicy, StepSetNone, StepUpdateWorkers})
	lost := func(v Violation) bool {
		return v.Class == Gossip.String() && slices.ContainsFunc(v.Trace, func(line string) bool { return strings.Contains(line, "overwrites the temporary gossip record") })
	}
	if all := mustCheck(t, p, steps); !slices.ContainsFunc(all, lost) {
		t.Errorf("no worker is lost with the record: %+v", all)
	}
}

func TestAPIServerGroupsAreRestoredWithTheControlPlane(t *testing.T) {
	p := With(Gossiping(3, 4), func(p *Problem) { p.APIServers = true })
	if how := p.commands(StepRestoreControlPlane); !strings.Contains(how[1], "--instance-group-roles=control-plane,apiserver ") {
		t.Errorf("%q", how)
	}
}
