package kopsexec_test

import (
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// With a plan via Terraform, each step is shown as done as soon as it is done and no sooner, whether or not muster
// reconcile is running.
func TestOutsideAWSAPlanViaTerraformIsFollowedManually(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		via := plan.Options{Via: plan.Terraform}
		s := setupOn(t, gossipOn(t, c, "3"), "1.35.2")
		switch c {
		case cluster.OpenStack, cluster.Scaleway:
			s.checkRefusedFor(via, "plan with --via kops")
			return
		case cluster.Azure:
			s.checkRefusedFor(via, "only since 1.36")
			s = setupOn(t, gossipOn(t, c, "3"), kopstest.Version)
		}
		f := s.planFor(via)
		for _, step := range f.Steps {
			if f.Problem.Observable(step.ID) && step.ID != plan.StepClosePorts { // which counts as done once none gossips
				s.checkShown(f.Problem, step.ID, cloud.No)
			}
			s.follow(step.ID)
			if stranded, _ := s.site.Census(); stranded > 0 {
				t.Fatalf("%d workers have no path after %s", stranded, step.ID)
			}
			if f.Problem.Observable(step.ID) {
				s.checkShown(f.Problem, step.ID, cloud.Yes)
			}
		}
		s.checkArrived(5)
		if left := s.planFor(via); len(left.Steps) > 0 {
			t.Errorf("there is more to do:\n%s", explain.Plan(left))
		}
	})
}

// checkShown checks whether the cluster shows a step as done, by the question that package manualexec asks.
func (s *elsewhere) checkShown(p plan.Problem, step plan.StepID, want cloud.Answer) {
	s.t.Helper()
	now, _, err := s.see().Problem(plan.Options{Via: p.Via})
	if err != nil {
		s.t.Fatal(err)
	}
	var states []plan.State
	for _, start := range now.Starts {
		states = append(states, start.State)
	}
	if left, done, err := p.Remaining(step, states); err != nil || done != want {
		s.t.Errorf("%s is done: %s, want %s; left: %q, %v", step, done, want, left, err)
	}
}

// follow does what the commands of a step do.
func (s *elsewhere) follow(step plan.StepID) {
	s.t.Helper()
	var err error
	switch step {
	case plan.StepProve, plan.StepClosePorts:
	case plan.StepSetNone:
		s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
	case plan.StepUpdateWorkers:
		err = s.site.Apply(s.t.Context(), kopstest.Version, cluster.RoleNode)
	case plan.StepUpdateControlPlane:
		err = s.site.Apply(s.t.Context(), kopstest.Version, cluster.RoleControlPlane)
	case plan.StepCanary, plan.StepRollWorkers: // there are two
		s.replace(cluster.RoleNode, 1)
	case plan.StepRollControlPlane:
		s.replace(cluster.RoleControlPlane, 3)
	case plan.StepRemoveDNSController:
		err = s.site.ApplyAddons(s.t.Context())
	default:
		s.t.Fatalf("nobody knows how to do %s", step)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(2 * time.Minute)
}

// replace recreates the n oldest machines of a role, one after the other.
func (s *elsewhere) replace(role cluster.Role, n int) {
	for _, g := range s.site.Inside().Groups {
		if g.Role != role {
			continue
		}
		for _, i := range g.Instances[:n] {
			s.kube.RemoveNode(i.ID)
			s.site.Replace(i.ID)
			s.deleted++
			time.Sleep(2 * time.Minute)
		}
	}
}
