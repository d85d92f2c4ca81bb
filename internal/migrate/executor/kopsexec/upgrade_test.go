package kopsexec_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

var toNextKops = plan.Options{ToKops: kops.FirstReleaseWithoutGossip}

// migratedSetup returns a cluster that the usual kOps has migrated.
func migratedSetup(t *testing.T) *setup {
	s, _ := fakeSetup(t, nil, "")
	s.runToTheEnd(s.plan(cluster.None))
	return s
}

func (s *setup) runToTheEnd(f plan.File) {
	s.t.Helper()
	if r, progress := s.run(f, s.executor(f, nil)); r.Ended != runstate.EndedDone {
		s.t.Fatalf("ended %+v\n%s", r, progress)
	}
}

// wantNodesOf checks that all nodes and launch templates are those of a release, and returns the nodes' IDs.
func (s *setup) wantNodesOf(want kops.Release) (ids []string) {
	s.t.Helper()

	wantRelease := func(what, version string) {
		if got, err := kops.ParseRelease(version); got != want {
			s.t.Errorf("%s is of kOps %s, want %s: %v", what, version, want, err)
		}
	}
	for _, g := range s.see().Cloud.Groups {
		wantRelease("the launch template of "+g.Name, g.Template.Boot.KopsVersion)
		for _, i := range g.Living() {
			wantRelease(i.ID, i.LaunchedWith(g))
			ids = append(ids, i.ID)
		}
	}

	return ids
}

// upgradeUntil runs an upgrade until it is about to begin a step.
func (s *setup) upgradeUntil(id plan.StepID) plan.File {
	s.t.Helper()
	f := s.planFor(toNextKops)
	s.release(f)
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, id)-1)}, nil); r.StepID != id || !f.Problem.Upgrade {
		s.t.Fatalf("%s ended %+v\n%s", f.Headline(), r, progress)
	}
	return f
}

func TestAnUpgradeRollsBackFromEachStep(t *testing.T) {
	for id, wantReplaced := range map[plan.StepID]bool{plan.StepCanary: false, plan.StepRollWorkers: false, plan.StepScrub: true} {
		t.Run(string(id), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := migratedSetup(t)
				before := s.wantNodesOf(kops.MigrationRelease)

				f := s.upgradeUntil(id)
				if r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil); r.Ended != runstate.EndedRolledBack {
					t.Fatalf("ended %+v\n%s", r, progress)
				}

				after := s.wantNodesOf(kops.MigrationRelease)
				if isReplaced := !slices.Equal(before, after); isReplaced != wantReplaced || !s.see().Spec.UsesNoneDNS() {
					t.Errorf("the nodes were %q, and are %q; DNS type %s", before, after, s.see().Spec.DNSType)
				}
			})
		})
	}
}

func TestAnAbortedUpgradeIsFinishedByANewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := migratedSetup(t)
		aborted := s.upgradeUntil(plan.StepRollControlPlane)
		if r, progress := s.runPass(aborted, reconcile.Config{Direction: journal.Abort}, nil); r.Ended != runstate.EndedAborted {
			t.Fatalf("ended %+v\n%s", r, progress)
		}

		f := s.planFor(toNextKops)
		if !f.Problem.Upgrade || f.Replaced.Workers > 0 {
			t.Errorf("the plan is %s: %s", f.Headline(), ids(f.Steps))
		}
		s.runToTheEnd(f)
		s.wantNodesOf(kops.FirstReleaseWithoutGossip)

		if left := s.planFor(toNextKops); left.Problem.Upgrade || len(left.Steps) > 0 {
			t.Errorf("afterwards, the plan is %s: %s", left.Headline(), ids(left.Steps))
		}
	})
}

// Such a cluster still needs steps that an upgrade lacks.
func TestAHalfMigratedClusterIsNotUpgraded(t *testing.T) {
	for _, id := range []plan.StepID{plan.StepRollWorkers, plan.StepRemovePolicy, plan.StepRollControlPlane} {
		synctest.Test(t, func(t *testing.T) {
			p, _, err := stopBefore(t, plan.Options{}, id).see().Problem(toNextKops)
			if err != nil || p.Upgrade || len(p.Blocked) == 0 {
				t.Errorf("before %s: upgrade %t, blocked by %q, %v", id, p.Upgrade, p.Blocked, err)
			}
		})
	}
}
