package kopsexec_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/iamtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// stopBefore runs a plan until it is about to begin a step.
func stopBefore(t *testing.T, a plan.Options, id plan.StepID) *setup {
	s, _ := fakeSetup(t, nil, "")
	f := s.planFor(a)
	s.release(f)
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, id)-1)}, nil); r.StepID != id {
		t.Fatalf("ended %+v\n%s", r, progress)
	}
	return s
}

func TestOldControlPlaneNodesKeepWhatKops137Removes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stopBefore(t, plan.Options{ToKops: kops.Release137}, plan.StepRollControlPlane)
		if err := kopstest.Authorize(s.see().Cloud.Roles, "masters."+s.name, iamtest.Call{Action: "ec2:DescribeRegions", Resource: "*"}); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyTheKopsThatBeganAMigrationFinishesIt(t *testing.T) {
	usual, direct := plan.Options{}, plan.Options{ToKops: kops.Release137}
	for advice, ways := range map[string][2]plan.Options{"migrate lyra.k8s.local --to-kops 1.37": {direct, usual}, "leave out --to-kops": {usual, direct}} {
		synctest.Test(t, func(t *testing.T) {
			s := stopBefore(t, ways[0], plan.StepUpdateControlPlane)
			p, _, err := s.see().Problem(ways[1])
			if blocked := strings.Join(p.Blocked, "; "); err != nil || !strings.Contains(blocked, advice) {
				t.Errorf("blocked by %q, %v; want %q", blocked, err, advice)
			}
			if f := s.planFor(ways[0]); numberOf(f, plan.StepUpdateControlPlane) == 0 {
				t.Errorf("the plan is %s", ids(f.Steps))
			}
		})
	}
}
