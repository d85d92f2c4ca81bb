package plan_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
)

func TestPlanAnnouncesUnavoidableDowntime(t *testing.T) {
	for name, tt := range map[string]struct {
		problem      *plan.Problem
		step         plan.StepID
		cause        plan.DowntimeCause
		externalOnly bool
	}{
		"three control-plane nodes behind an NLB": {problem: plan.Gossiping(3, 4)},
		"one control-plane node":                  {plan.Gossiping(1, 4), plan.StepRollControlPlane, plan.SingleControlPlaneNode, false},
		"a Classic Load Balancer":                 {problem: plan.ClassicByKops()},
		"no load balancer":                        {plan.With(plan.WithoutBalancer(3, 4), func(p *plan.Problem) { p.Endpoints = plan.Addresses }), plan.StepRollControlPlane, plan.NoLoadBalancer, true},
		"a cloud without deregistration":          {plan.With(plan.Gossiping(3, 4), func(p *plan.Problem) { p.Cloud = cluster.DigitalOcean }), plan.StepRollControlPlane, plan.NoDeregistration, false},
	} {
		t.Run(name, func(t *testing.T) {
			data, err := plan.NewFile(plan.MustPlan(t, tt.problem), nil).YAML()
			if err != nil {
				t.Fatal(err)
			}
			f, err := plan.Read(t.Context(), "plan.yaml", data, "")
			if err != nil {
				t.Fatal(err)
			}
			if announced := len(f.Certificate.Outages) > 0; announced != (tt.cause != "") {
				t.Fatalf("announced downtime: %q, want cause %q", f.Certificate.Outages, tt.cause)
			}
			for _, s := range f.Steps {
				d := s.Downtime
				switch {
				case s.ID != tt.step && !d.IsZero():
					t.Errorf("step %s has downtime %+v", s.ID, d)
				case s.ID != tt.step:
				case d.Cause != tt.cause || d.ExternalOnly != tt.externalOnly || !s.NeedsApproval:
					t.Errorf("step %s has downtime %+v and needs approval: %v", s.ID, d, s.NeedsApproval)
				case !strings.Contains(explain.Plan(f), "\nAPI downtime in step "+strconv.Itoa(s.Number)+": "+d.Description+".\n"):
					t.Errorf("the plan does not announce it:\n%s", explain.Plan(f))
				case !strings.Contains(explain.Step(f, s), d.Description):
					t.Errorf("--explain does not announce it:\n%s", explain.Step(f, s))
				}
			}
		})
	}
}

func TestUnreadyWorkersAreAnnouncedUnlessTheSuccessorBootsFirst(t *testing.T) {
	const unready = "workers can be NotReady and Services fail until 2 min after the API is back"

	for _, tt := range []struct {
		cloud cluster.Cloud
		via   plan.Executor
		nodes int
		want  string // the end of the description; empty if it must not mention the workers
	}{
		{cluster.AWS, plan.Kops, 1, ""},
		{cluster.AWS, plan.Lab, 1, ""},
		{cluster.AWS, plan.Terraform, 3, ""},
		{cluster.Hetzner, plan.Kops, 3, ""},
		{cluster.AWS, plan.Terraform, 1, "about 5 min if you replace it yourself, and " + unready},
		{cluster.Hetzner, plan.Kops, 1, "keep running, but " + unready},
	} {
		p := plan.Gossiping(tt.nodes, 4)
		p.Cloud, p.Via = tt.cloud, tt.via

		got := p.Downtime(plan.StepRollControlPlane).Description
		if !strings.HasSuffix(got, tt.want) || strings.Contains(got, "NotReady") != (tt.want != "") {
			t.Errorf("%+v: the plan announces %q", tt, got)
		}
	}
}
