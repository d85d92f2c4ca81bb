package kopsexec_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/testing/iamtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// stopDirectWayBefore runs the direct way until it is about to begin a step.
func stopDirectWayBefore(t *testing.T, id plan.StepID) *scene {
	s, _ := fakeScene(t, nil, "")
	f := s.planFor(plan.Options{ToKops: kops.Release137})
	s.release(f)
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, id)-1)}, nil); r.StepID != id {
		t.Fatalf("ended %+v\n%s", r, progress)
	}
	return s
}

func TestOldControlPlaneNodesKeepWhatKops137Removes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stopDirectWayBefore(t, plan.StepRollControlPlane)
		if err := kopstest.Authorize(s.see().Cloud.Roles, "masters."+s.name, iamtest.Call{Action: "ec2:DescribeRegions", Resource: "*"}); err != nil {
			t.Error(err)
		}
	})
}

func TestAClusterThatKops137HasUpdatedInPartNeedsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stopDirectWayBefore(t, plan.StepUpdateControlPlane)
		p, _, err := s.see().Problem(plan.Options{})
		if blocked := strings.Join(p.Blocked, "; "); err != nil || !strings.Contains(blocked, "--to-kops 1.37") {
			t.Errorf("blocked by %q, %v", blocked, err)
		}
		if f := s.planFor(plan.Options{ToKops: kops.Release137}); numberOf(f, plan.StepUpdateControlPlane) == 0 {
			t.Errorf("the plan is %s", ids(f.Steps))
		}
	})
}
