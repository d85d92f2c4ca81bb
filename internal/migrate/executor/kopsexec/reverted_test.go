package kopsexec_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// replaceDNSType writes the cluster's spec as kops replace does: with a new generation.
func (s *setup) replaceDNSType(value string) {
	s.t.Helper()
	_, err := store.Update(s.t.Context(), s.store, store.Paths(s.name).Config(), func(old []byte) ([]byte, error) {
		return spec.Edit(old,
			spec.Set(spec.Path{{Key: "spec"}, {Key: "topology"}, {Key: "dns"}, {Key: "type"}}, value),
			spec.Set(spec.Path{{Key: "metadata"}, {Key: "generation"}}, len(old)))
	})
	if err != nil {
		s.t.Error(err)
	}
}

// onceAt returns a gate that calls do once: before a step begins, or else after an action of it.
func (s *setup) onceAt(step plan.StepID, begun bool, do func()) []reconcile.Gate {
	return []reconcile.Gate{{Name: "meanwhile", Check: func(ctx context.Context) (journal.Verdict, string) {
		r, err := runstate.Current(ctx, s.store, s.name)
		if err != nil {
			return journal.Unknown, err.Error()
		}
		at, _ := r.Status(lock.State{})
		if next, _ := at.Next(); at.Begun == begun && next.ID == step && do != nil {
			do()
			do = nil
		}
		return journal.Pass, ""
	}}}
}

// checkStoppedBeforeUpdate fails unless a run has stopped at a reverted spec, and the workers have their first launch template.
func (s *setup) checkStoppedBeforeUpdate(r reconcile.Result, progress *trace) {
	s.t.Helper()
	if r.Ended != runstate.EndedStopped || !strings.HasPrefix(r.Why, "the spec was reverted") || s.group("nodes-a").Template.Older > 0 {
		s.t.Fatalf("%+v\n%s", r, progress)
	}
}

func TestARunStopsIfTheSpecIsRevertedDuringAnotherEditOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.useDebian11()
		f := s.plan(cluster.None)
		s.release(f)
		r, progress := s.runPass(f, reconcile.Config{Gates: s.onceAt(plan.StepPreserveHosts, true, func() { s.replaceDNSType("Private") })}, nil)
		s.checkStoppedBeforeUpdate(r, progress)
		if !strings.Contains(progress.String(), "note the spec was changed; if you keep it in git") {
			t.Errorf("set-none has no notice\n%s", progress)
		}
		if r, progress = s.runPass(f, reconcile.Config{Direction: journal.Back}, nil); r.Ended != runstate.EndedRolledBack {
			t.Errorf("rollback: %+v\n%s", r, progress)
		}
	})
}

func TestARunStopsIfTheSpecIsRevertedDuringAPauseAndResumesOnceItIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.release(f)
		pause := func(request *runstate.Request) {
			if err := runstate.UpdateControl(t.Context(), s.store, s.name, runstate.RunID(f), func(c *runstate.Control) { c.Paused = request }); err != nil {
				t.Error(err)
			}
		}
		s.checkStoppedBeforeUpdate(s.runPass(f, reconcile.Config{Wait: true, Gates: s.onceAt(plan.StepUpdateWorkers, false, func() {
			pause(&runstate.Request{By: "ann"})
			time.AfterFunc(time.Minute, func() {
				s.replaceDNSType("Private")
				pause(nil)
			})
		})}, nil))
		s.replaceDNSType("None")
		if r, progress := s.runPass(f, reconcile.Config{}, nil); r.Ended != runstate.EndedDone {
			t.Errorf("after the spec was restored: %+v\n%s", r, progress)
		}
		if s.auditFindsRevert() {
			t.Error("MU740 after the migration")
		}
		if s.replaceDNSType("Private"); !s.auditFindsRevert() {
			t.Error("no MU740 after kops replace")
		}
	})
}

func (s *setup) auditFindsRevert() bool {
	seen := s.see()
	if err := seen.Inspect(s.t.Context(), nil); err != nil {
		s.t.Error(err)
	}
	return slices.ContainsFunc(audit.Run(seen.Audit(), nil).Findings, func(f audit.Finding) bool { return f.ID == "MU740" })
}

func TestTheAuditFindsNoRevertedSpecDuringAMigrationOrItsRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.useDebian11()
		f := s.plan(cluster.None)
		s.release(f)
		noAlarm := reconcile.Gate{Name: "the audit has no MU740", Check: func(context.Context) (journal.Verdict, string) {
			if s.auditFindsRevert() {
				return journal.Fail, "it has"
			}
			return journal.Pass, ""
		}}
		r, progress := s.runPass(f, reconcile.Config{Gates: append(s.until(f, numberOf(f, plan.StepUpdateControlPlane)), noAlarm)}, nil)
		if !strings.Contains(r.Why, "the test stops here") {
			t.Fatalf("%+v\n%s", r, progress)
		}
		r, progress = s.runPass(f, reconcile.Config{Direction: journal.Back, Gates: []reconcile.Gate{noAlarm}}, nil)
		if r.Ended != runstate.EndedRolledBack || s.auditFindsRevert() {
			t.Errorf("%+v\n%s", r, progress)
		}
	})
}
