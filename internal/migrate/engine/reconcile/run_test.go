package reconcile

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// setup is a cluster with a plan for it and a store.
type setup struct {
	backend  *memoryBackend
	executor *fakeExecutor
	store    store.Store
	plan     plan.File
	cfg      Config
}

func newSetup() *setup {
	s := &setup{backend: &memoryBackend{t: newFakeCluster()}, store: &mem.Store{}}
	s.plan = planned()
	s.executor = &fakeExecutor{backend: s.backend, fuse: &killtest.Fuse{}}
	s.cfg = Config{Plan: s.plan, Store: s.store, Executor: s.executor, Owner: "ann@laptop 7", Wait: false}
	return s
}

func (s *setup) run(t *testing.T) Result {
	t.Helper()
	r, err := Run(t.Context(), s.cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (s *setup) record(t testing.TB) runstate.Record {
	t.Helper()
	r, err := runstate.Current(context.Background(), s.store, "atlas.k8s.local")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (s *setup) position(t testing.TB) runstate.Position {
	t.Helper()
	p, err := runstate.Replay(s.plan, s.record(t).Entries)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// release approves every step of the plan.
func (s *setup) release(t testing.TB) {
	t.Helper()
	err := runstate.UpdateControl(context.Background(), s.store, "atlas.k8s.local", runstate.RunID(s.plan), func(c *runstate.Control) {
		for pass := 1; pass < 9; pass++ {
			for _, step := range s.plan.Steps {
				c.Approvals = append(c.Approvals, runstate.StoredApproval{Pass: pass, Step: journal.StepKey(step), By: "ann"})
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestAPlanIsCarriedOutFromEndToEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		if r := s.run(t); r.Ended != runstate.EndedDone {
			t.Fatalf("ended %+v", r)
		}
		at := s.backend.t
		if s := at.state(); s.RunningWorkers != plan.ClassSet(plan.None) || s.ControlPlane.GossipKnown > 0 || s.DNSControllerProtected || s.WorkersTemporaryPolicy || s.WorkersCanListInstances || s.OldTemplateVersionsExist {
			t.Errorf("the cluster is %+v", s)
		}
		for place, n := range at.Replaced {
			if n != 1 {
				t.Errorf("%s was replaced %d times", place, n)
			}
		}
		if at.Lowest < 2 {
			t.Errorf("only %d control-plane nodes were up at once", at.Lowest)
		}
		for _, line := range killtest.Trace(s.record(t).Entries) {
			t.Log(line)
		}
		if p := s.position(t); p.FinalResult() != runstate.EndedDone || len(p.Temporary) > 0 || p.Reached != len(s.plan.Steps) {
			t.Errorf("the journal says over %q, bridges %v, reached %d", p.FinalResult(), p.Temporary, p.Reached)
		}
	})
}

func TestAPlanThatIsDoneHasNothingLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		s.run(t)
		before, trace := len(s.record(t).Entries), len(s.backend.t.Trace)
		if r := s.run(t); r.Ended != runstate.EndedNothing {
			t.Errorf("the second run ended %+v", r)
		}
		if n := len(s.record(t).Entries); n != before || len(s.backend.t.Trace) != trace {
			t.Errorf("the second run wrote %d entries and changed the cluster %d times", n-before, len(s.backend.t.Trace)-trace)
		}
	})
}

func TestARunWaitsForApprovalAndThenContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		var approvals []string
		for {
			r := s.run(t)
			if r.Ended != runstate.EndedWaiting {
				if r.Ended != runstate.EndedDone {
					t.Errorf("ended %+v", r)
				}
				break
			}
			if again := s.run(t); again.Ended != runstate.EndedWaiting || again.Step != r.Step {
				t.Fatalf("a hold that nobody released let a run on: %+v", again)
			}
			st, err := s.record(t).Status(lockState(t, s.store))
			if err != nil {
				t.Fatal(err)
			}
			step, ok, err := runstate.ApproveNext(t.Context(), s.store, st, runstate.Request{By: "ann"})
			if err != nil || !ok {
				t.Fatalf("release: %v, %v", ok, err)
			}
			approvals = append(approvals, step)
		}
		if diff := cmp.Diff([]string{"12 roll-control-plane", "13 scrub"}, approvals); diff != "" {
			t.Errorf("holds (-want +got):\n%s", diff)
		}
	})
}

func TestARollbackFromAnyStepRestoresTheInitialState(t *testing.T) {
	for n := 1; n < len(planned().Steps); n++ {
		t.Run(fmt.Sprint("after step ", n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				s.stopBefore(n + 1)
				if r := s.run(t); r.Ended != runstate.EndedStopped {
					t.Fatalf("ended %+v", r)
				}
				s.cfg.Gates = nil
				s.cfg.Direction, s.cfg.To = journal.Back, 0
				if r := s.run(t); r.Ended != runstate.EndedRolledBack {
					t.Fatalf("rollback ended %+v", r)
				}
				is := s.backend.t.state()
				if is.RunningWorkers != plan.ClassSet(plan.Gossip) || is.ControlPlane.NoGossipKnown > 0 || is.SpecDNSNone || is.DNSControllerProtected || is.WorkersTemporaryPolicy || !is.WorkersCanListInstances || !is.DNSControllerDeployed || is.NLBServesKopsController {
					t.Errorf("the cluster is %v", is)
				}
				if p := s.position(t); p.FinalResult() != runstate.EndedRolledBack {
					t.Errorf("over: %q", p.FinalResult())
				}
				s.cfg.Direction = journal.Forward
				if _, err := Run(t.Context(), s.cfg); !isRefused(err) {
					t.Errorf("going on after a rollback: %v; want a refusal", err)
				}
			})
		})
	}
}
