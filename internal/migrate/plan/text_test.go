package plan_test

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
)

func TestPlanNotesThatClassicLoadBalancerStays(t *testing.T) {
	const stays = "\n- the Classic Load Balancer stays, because it has the only address of the API that every client can use\n"
	for via, want := range map[plan.Executor]bool{plan.Kops: false, plan.Terraform: false, plan.Lab: true} {
		text := explain.Plan(plan.NewFile(plan.MustPlan(t, plan.WithClassic(via)), nil))
		if got := strings.Contains(text, stays); got != want {
			t.Errorf("via %s it is said: %v, want %v:\n%s", via, got, want, text)
		}
	}
}

func TestPlanViaKopsWithAddressListStatesWhoRunsIt(t *testing.T) {
	for via, want := range map[plan.Executor]bool{plan.Kops: true, plan.Terraform: false, plan.Lab: false} {
		pl := plan.MustPlan(t, plan.WithClassic(via))
		if got := strings.Contains(explain.Plan(plan.NewFile(pl, nil)), "\n- you run the steps yourself: "); got != want {
			t.Errorf("via %s it is said: %v, want %v", via, got, want)
		}
	}
}

func TestPlanExplainsMissingRollbackInOneLine(t *testing.T) {
	pl := plan.MustPlan(t, plan.With(plan.Gossiping(3, 3), func(p *plan.Problem) { p.From, p.To = cluster.Hybrid, cluster.Gossip }).Starting(func(s *plan.State) {
		s.WorkerTemplates, s.RunningWorkers, s.NLBServesKopsController, s.OldTemplateVersionsExist = plan.ClassSet(plan.Hybrid), plan.ClassSet(plan.Gossip, plan.Hybrid), true, true
	}))
	text := explain.Plan(plan.NewFile(pl, nil))
	for _, want := range []string{
		"\nRollback is not possible. Step",
		"; there is no rollback afterwards, because this plan is itself a return to gossip; to go to hybrid again, make a new plan\n",
		"\n- your previous kOps (--kops-before) configures gossip; ",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	if how := strings.Join(pl.Steps[0].How, "\n"); !strings.Contains(how, "(--kops-before): kops update cluster --name atlas.k8s.local") {
		t.Errorf("%s is carried out by %q", pl.Steps[0].ID, how)
	}
}

func TestANewNLBNeedsApprovalViaKopsAndNoDowntime(t *testing.T) {
	for via, want := range map[plan.Executor]bool{plan.Kops: true, plan.Terraform: false} {
		pl := plan.MustPlan(t, plan.With(plan.ClassicByKops(), func(p *plan.Problem) { p.Via = via }))
		step := pl.Steps[0]
		text := explain.Plan(plan.NewFile(pl, nil))
		if step.ID != "make-balancer" || step.NeedsApproval != want || !strings.Contains(text, "no API downtime") {
			t.Errorf("via %s: %+v\n%s", via, step, text)
		}
	}
}
