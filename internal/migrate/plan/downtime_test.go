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
		want  string // a part of the description; empty if it must not mention the workers
	}{
		{cluster.AWS, plan.Kops, 1, ""},
		{cluster.AWS, plan.Lab, 1, ""},
		{cluster.AWS, plan.Terraform, 3, ""},
		{cluster.Hetzner, plan.Kops, 3, ""},
		{cluster.AWS, plan.Terraform, 1, "about 5 min if you replace the node yourself, and " + unready},
		{cluster.Hetzner, plan.Kops, 1, "keep running, but " + unready},
	} {
		p := plan.Gossiping(tt.nodes, 4)
		p.Cloud, p.Via = tt.cloud, tt.via

		got := p.Downtime(plan.StepRollControlPlane).Description
		if !strings.Contains(got, tt.want) || strings.Contains(got, "NotReady") != (tt.want != "") {
			t.Errorf("%+v: the plan announces %q", tt, got)
		}
	}
}

func TestTheWholeOutageOfTheOnlyControlPlaneNodeIsAnnounced(t *testing.T) {
	const addons = "these have no node: cilium-operator, cert-manager/webhook"

	for name, tt := range map[string]struct {
		change          func(*plan.Problem)
		api, scheduling int
		says            string
	}{
		"up to Kubernetes 1.34":   {func(*plan.Problem) {}, 4, 6, "no pod is scheduled for up to 6 min"},
		"from Kubernetes 1.35 on": {func(p *plan.Problem) { p.ShortBackOff = true }, 4, 5, "no pod is scheduled for up to 5 min"},
		"without a handover":      {func(p *plan.Problem) { p.Cloud = cluster.Hetzner }, 5, 5, "No pod is scheduled"},
	} {
		p := plan.With(plan.Gossiping(1, 4), tt.change)
		if text := p.Downtime(plan.StepRollControlPlane).Description; strings.Contains(text, "have no node") {
			t.Errorf("%s: there is no add-on, and the plan announces %q", name, text)
		}

		p.ControlPlaneAddons = []string{"cilium-operator", "cert-manager/webhook"}
		d := p.Downtime(plan.StepRollControlPlane)
		if d.Minutes != tt.api || d.SchedulingMinutes != tt.scheduling || !strings.Contains(d.Description, tt.says) || !strings.HasSuffix(d.Description, addons) {
			t.Errorf("%s: the plan announces %+v", name, d)
		}
	}
}
