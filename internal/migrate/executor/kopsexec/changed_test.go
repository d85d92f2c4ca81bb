package kopsexec_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

func TestALaunchTemplateVersionMadeWhileARollIsStoppedIsNamedAtTheResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.release(f)
		stopWithinCanary := reconcile.Gate{Name: "not yet", Check: func(ctx context.Context) (journal.Verdict, string) {
			r, err := runstate.Current(ctx, s.store, f.Problem.Cluster)
			if err != nil {
				return journal.Unknown, err.Error()
			}
			at, _ := r.Status(lock.State{})
			if next, _ := at.Next(); at.Begun && next.ID == plan.StepCanary {
				return journal.Fail, "the step has begun"
			}
			return journal.Pass, ""
		}}
		if r, progress := s.runPass(f, reconcile.Config{Gates: []reconcile.Gate{stopWithinCanary}}, nil); !strings.Contains(r.Why, "the step has begun") {
			t.Fatalf("%+v\n%s", r, progress)
		}
		err := p.Change(t.Context(), func(state *kopstest.FakeState) error {
			workers := &state.Groups[1]
			workers.Versions = append(workers.Versions, workers.Versions[len(workers.Versions)-1])
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		r, output := s.runPass(f, reconcile.Config{}, nil)
		if r.Ended != runstate.EndedStopped || len(r.Changed) != 1 || !strings.Contains(r.Changed[0], "launch template   version 2 -> version 3") {
			t.Errorf("%+v; want a stop that names the launch template\n%s", r, output)
		}
	})
}
