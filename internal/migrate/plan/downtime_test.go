package plan

import (
	"strconv"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestPlanAnnouncesUnavoidableDowntime(t *testing.T) {
	for name, tt := range map[string]struct {
		problem      *Problem
		step         StepID
		cause        DowntimeCause
		externalOnly bool
	}{
		"three control-plane nodes behind an NLB": {problem: gossiping(3, 4)},
		"one control-plane node":                  {gossiping(1, 4), StepRollControlPlane, SingleControlPlaneNode, false},
		"a Classic Load Balancer":                 {classicByKops(), StepMakeBalancer, ClassicLoadBalancer, true},
		"no load balancer":                        {with(withoutBalancer(3, 4), func(p *Problem) { p.Endpoints = Addresses }), StepRollControlPlane, NoLoadBalancer, true},
		"a cloud without deregistration":          {with(gossiping(3, 4), func(p *Problem) { p.Cloud = cluster.DigitalOcean }), StepRollControlPlane, NoDeregistration, false},
	} {
		t.Run(name, func(t *testing.T) {
			data, err := NewFile(mustPlan(t, tt.problem), nil).YAML()
			if err != nil {
				t.Fatal(err)
			}
			f, err := Read(t.Context(), "plan.yaml", data, "")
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
				case !strings.Contains(f.Text(), "\nAPI downtime in step "+strconv.Itoa(s.Number)+": "+d.Description+".\n"):
					t.Errorf("the plan does not announce it:\n%s", f.Text())
				case !strings.Contains(f.Explain(s), d.Description):
					t.Errorf("--explain does not announce it:\n%s", f.Explain(s))
				}
			}
		})
	}
}
