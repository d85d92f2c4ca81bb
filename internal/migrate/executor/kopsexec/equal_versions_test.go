package kopsexec_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// alwaysListedSetup returns a cluster whose workers get a launch template version from every update, and the plan of its migration.
func alwaysListedSetup(t *testing.T) (*setup, kopstest.FakeAWS, plan.File) {
	s, p := fakeSetup(t, nil, "")
	key := store.Paths(s.name).Group("nodes-a")
	s.write(key, append(s.read(key), "  instanceInterruptionBehavior: terminate\n"...))
	s.watchKops().alsoLists = "Will modify resources:\n  LaunchTemplate/nodes-a.lyra.k8s.local\n  \tInstanceInterruptionBehavior\t <nil> -> terminate\n\n"
	f := s.plan(cluster.None)
	s.showPreviews(f)
	return s, p, f
}

// listedByKops returns the instances that kops rolling-update cluster would replace.
func (s *setup) listedByKops() []string {
	s.t.Helper()
	ids, err := step.NeedUpdate(s.t.Context(), s.kube.Client(s.t), s.see().Cloud.Groups, true)
	if err != nil {
		s.t.Fatal(err)
	}
	return ids
}

func TestEachNodeIsReplacedOnceAlthoughEveryUpdateAddsAVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p, f := alwaysListedSetup(t)
		progress := s.wantDone(f, nil)
		replaced := slices.Collect(maps.Values(replacedBy(progress)))
		if !slices.Equal(replaced, []int{1, 1, 1, 1, 1}) || s.remains(p).Launched != 10 || len(s.listedByKops()) > 0 || s.group("nodes-a").Template.Older > 0 {
			t.Errorf("replaced %v, and kOps lists %v\n%s", replacedBy(progress), s.listedByKops(), progress)
		}
	})
}

func TestARollbackLeavesNoNodeToReplaceAlthoughEveryUpdateAddsAVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, f := alwaysListedSetup(t)
		s.runUntil(f, plan.StepScrub)
		progress := s.wantEnd(f, journal.Back, runstate.EndedRolledBack)
		if len(s.listedByKops()) > 0 || strings.Contains(progress.String(), "kOps still has to") {
			t.Errorf("kOps lists %v\n%s", s.listedByKops(), progress)
		}
	})
}

type unansweredReverts struct{ step.Infrastructure }

func (unansweredReverts) RevertTemplate(context.Context, string, string, time.Time) error {
	return cloud.ErrTransient
}

func TestAResumedRunDeletesTheEqualVersionOfAnEarlierProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s, _, f := alwaysListedSetup(t)
		s.runUntil(f, plan.StepUpdateControlPlane)
		version := s.group("nodes-a").Template.Version
		r, progress := s.reconcileOnce(f, reconcile.Config{}, func(c *kopsexec.Config) { c.Infrastructure = unansweredReverts{c.Infrastructure} })
		if r.Ended != runstate.EndedStopped || s.group("nodes-a").Template.Version == version {
			t.Fatalf("%+v; want a stop between the update and the deletion\n%s", r, progress)
		}
		progress = s.wantDone(f, func(c *kopsexec.Config) { c.Began = began })
		if got := s.group("nodes-a").Template.Version; got != version {
			t.Errorf("the workers have version %s, want %s\n%s", got, version, progress)
		}
	})
}

func TestKopsListsOnlyTheInstanceThatWasLaunchedFromAnEqualVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p, f := alwaysListedSetup(t)
		s.runUntil(f, plan.StepUpdateControlPlane)
		s.afterEachUpdate(func(string, []string) {
			if err := p.Resize(t.Context(), "nodes-a", 3); err != nil {
				t.Error(err)
			}
		})
		r, progress := s.reconcileOnce(f, reconcile.Config{}, nil)
		if launched := s.group("nodes-a").Instances[2].ID; r.Ended != runstate.EndedWaiting || !strings.Contains(r.Why, "it lists "+launched+"; run: ") {
			t.Errorf("%+v; want it to wait for %s alone\n%s", r, launched, progress)
		}
	})
}
