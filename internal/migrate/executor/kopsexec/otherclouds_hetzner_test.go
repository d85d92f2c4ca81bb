package kopsexec_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

func TestOnHetznerAPlanOffersNoRollbackThatNeedsNodesWhichDoNotStart(t *testing.T) {
	for _, tt := range []struct {
		version, spec string
		want          plan.StepID
	}{
		{"1.35.0", "", plan.StepCanary},
		{"1.35.0", "  cloudControllerManager: {image: 'hetznercloud/hcloud-cloud-controller-manager:v1.30.1'}\n", plan.StepRollControlPlane},
		{"1.35.2", "", plan.StepRollControlPlane},
		{kopstest.Version, "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := setupOn(t, gossipOn(t, cluster.Hetzner, "3"), tt.version)
			s.edit("config", "\nspec:\n", "\nspec:\n"+tt.spec)
			got, _ := lists.Find(s.plan(cluster.None).Steps, func(s plan.Planned) bool { return s.Irreversible })
			if got.ID != tt.want || tt.want != "" && (!got.NeedsApproval || !strings.Contains(got.Why, "of kOps "+tt.version)) {
				t.Errorf("%+v: the first step without a rollback is %+v", tt, got)
			}
		})
	}
}

// The plan is as earlier releases made it, with a rollback after every step.
func TestOnHetznerNoRollbackLaunchesAControlPlaneNodeOfKops135(t *testing.T) {
	for name, diesAt := range map[string]int{"one is deleted": 3, "one is replaced": 4} {
		synctest.Test(t, func(t *testing.T) {
			s := setupOn(t, gossipOn(t, cluster.Hetzner, "3"), "1.35.2")
			f := s.plan(cluster.None)
			f.Problem.PreviousKops = kopstest.Version
			unaware, findErr := plan.Find(t.Context(), f.Problem)
			data, writeErr := plan.NewFile(unaware, f.Observed).JSON()
			f, err := plan.Read(t.Context(), "plan", data, s.name)
			if err := errors.Join(findErr, writeErr, err); err != nil {
				t.Fatal(err)
			}
			if at := numberOf(f, plan.StepRollControlPlane) - 1; f.Steps[at].Irreversible || !f.StepsToRun()[at].Irreversible {
				t.Errorf("%s: the step is stored as %+v, and runs as %+v", name, f.Steps[at], f.StepsToRun()[at])
			}

			s.deleting = func() bool { return s.deleted != diesAt }
			s.runPlan(f, reconcile.Config{}, runstate.EndedStopped)
			_, err = reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Executor: s.executor(f, nil), Owner: "test", Direction: journal.Back, Progress: &trace{t: t}})
			if refused, ok := errors.AsType[*reconcile.RefusedError](err); !ok || !strings.Contains(refused.Why, "control-plane node of kOps 1.35.2 does not start") {
				t.Fatalf("%s: the rollback returns %v", name, err)
			}
			s.runPlan(f, reconcile.Config{}, runstate.EndedDone)
		})
	}
}

func TestOnHetznerARollbackWarnsOfKopssRollingUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.Hetzner, "1"), "1.35.2")
		if got := s.executor(s.plan(cluster.None), nil).DescribeKeptNodes(t.Context()); !strings.HasPrefix(got, "Do not run kops rolling-update") {
			t.Errorf("got %q", got)
		}
	})
}

// User data is hidden there, so the rollback has a step for the control plane although the migration has not reached it.
func TestARollbackAnnouncesNoDowntimeForAStepThatReplacesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.Hetzner, "3"), "1.35.2")
		f := s.plan(cluster.None)
		s.runPlan(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepRollWorkers))}, runstate.EndedStopped)
		progress := &trace{t: t}
		executor := s.executor(f, func(c *kopsexec.Config) { c.JoinWithin, c.DrainWithin, c.Began = 0, 0, s.began })
		r, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Executor: executor, Owner: "test", Direction: journal.Back, Progress: progress})
		if text := progress.String(); err != nil || r.Ended != runstate.EndedRolledBack || !strings.Contains(text, "roll-control-plane") || strings.Contains(text, "API downtime") {
			t.Errorf("%+v, %v\n%s", r, err, text)
		}
	})
}
