package kopsexec_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// numberOf is the number of a plan's step.
func numberOf(f plan.File, id plan.StepID) int {
	return slices.IndexFunc(f.Steps, func(s plan.Planned) bool { return s.ID == id }) + 1
}

// toCanaries plans for None and carries it out as far as a canary in each group.
func (s *setup) toCanaries() plan.File {
	s.t.Helper()
	f := s.plan(cluster.None)
	s.release(f)
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, "canary"))}, nil); !strings.Contains(r.Why, "the test stops here") {
		s.t.Fatalf("forward: %+v\n%s", r, progress)
	}
	return f
}

// previewBack is what a rollback would do, without --yes.
func (s *setup) previewBack(f plan.File) reconcile.Preview {
	s.t.Helper()
	p, err := reconcile.DryRun(s.t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Direction: journal.Back, Executor: s.executor(f, nil)}, false)
	if err != nil {
		s.t.Fatal(err)
	}
	return p
}

// canaries are those that live of the template of now, by group.
func canaries(o *cloud.Observation) map[string]int {
	all := map[string]int{}
	for _, g := range o.Groups {
		for _, i := range g.Living() {
			if g.Role == cluster.RoleNode && i.Generation == cloud.GenerationNew {
				all[i.ID] = 1
			}
		}
	}
	return all
}

// replacedBy are the nodes that a run replaced.
func replacedBy(progress *trace) map[string]int {
	all := maps.Clone(progress.replaced)
	maps.DeleteFunc(all, func(_ string, n int) bool { return n == 0 })
	return all
}

// checkCanariesAlone checks a rollback after the canaries: what it replaced, and what it reported before and during the
// run. first is the original launch template version.
func checkCanariesAlone(t *testing.T, first int, want map[string]int, before reconcile.Preview, progress *trace) {
	t.Helper()
	if got := replacedBy(progress); !maps.Equal(got, want) {
		t.Errorf("replaced %v, want the canaries, %v\n%s", got, want, progress)
	}
	expected := map[string]int{}
	for _, step := range before.Steps {
		for _, a := range step.Actions {
			if a.Node != "" {
				expected[a.Node]++
			}
		}
		if step.ID == "roll-workers" && (!strings.Contains(step.Title, "the migrated workers") || step.Replaces != len(want)) {
			t.Errorf("before it the roll was shown as %+v", step)
		}
	}
	if !maps.Equal(expected, want) {
		t.Errorf("before it %v were to be replaced, want %v", expected, want)
	}
	for _, descriptions := range []string{
		fmt.Sprintf("is not replaced: its launch template version %d has the same contents as version %d", first, first+2),
		fmt.Sprintf("whose launch template version %d differs from the restored one", first+1),
	} {
		if !strings.Contains(progress.String(), descriptions) {
			t.Errorf("nothing says %q\n%s", descriptions, progress)
		}
	}
}

func TestARollbackAfterTheCanariesReplacesOnlyThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		before := s.remains(p)
		f := s.toCanaries()
		want, shown := canaries(s.see().Cloud), s.previewBack(f)
		r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil)
		if r.Ended != runstate.EndedRolledBack || len(want) != 1 {
			t.Fatalf("back: %+v from %v\n%s", r, want, progress)
		}
		checkCanariesAlone(t, 1, want, shown, progress)
		if last := strings.LastIndex(progress.String(), "note terminating"); last < 0 || strings.Index(progress.String(), " unexpose\n") < last {
			t.Errorf("port 3988 has to be removed, and only once the canary is gone\n%s", progress)
		}
		s.checkRestored(before, p, "back from after the canaries", progress)
	})
}

// What cannot be compared is as good as different: the version that the untouched
// node was made from was deleted by somebody else.
func TestARollbackReplacesInstancesItCannotCompare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		f := s.toCanaries()
		err := p.Change(t.Context(), func(state *kopstest.FakeState) error {
			for n, i := range state.Instances {
				if i.Group == "nodes-a" && i.Version == 1 {
					state.Instances[n].Unread = true
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil)
		if r.Ended != runstate.EndedRolledBack {
			t.Fatalf("back: %+v\n%s", r, progress)
		}
		if got := replacedBy(progress); len(got) != 3 || !strings.Contains(progress.String(), "cannot be compared with the current launch template") {
			t.Errorf("replaced %v, want both workers and the canary\n%s", got, progress)
		}
	})
}

// A slightly different old kOps renders launch templates with the original DNS mode but other contents, so every node is outdated.
func TestARollbackByAnotherKopsKeepsTheEarlierWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.toCanaries()
		want, find := canaries(s.see().Cloud), s.find
		s.find = func(version string) *kopsbin.Kops {
			if version == "1.35.2" {
				version = "1.35.1"
			}
			return find(version)
		}
		r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil)
		if r.Ended != runstate.EndedRolledBack || !maps.Equal(replacedBy(progress), want) {
			t.Errorf("back: %+v, replaced %v, want only %v\n%s", r, replacedBy(progress), want, progress)
		}
	})
}
