package kopsexec_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const notReplaced = "the control plane was not replaced, because "

// answerAboutBackups plays an operator in a terminal, who lets the control plane of a cluster without backups be replaced.
func (s *setup) answerAboutBackups(f plan.File) {
	s.t.Helper()
	if s.approvesByScript {
		return
	}

	err := runstate.UpdateControl(s.t.Context(), s.store, s.name, runstate.RunID(f), func(c *runstate.Control) {
		for _, step := range f.Steps {
			for pass := 1; pass < 9 && step.ID.Replaces() == cluster.RoleControlPlane; pass++ {
				c.AllowWithoutBackup(pass, step, runstate.Request{By: "test"})
			}
		}
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestAnApprovalAloneReplacesNoControlPlaneWithoutABackup(t *testing.T) {
	for name, goOn := range map[string]func(*setup, plan.File){
		"a backup is taken": func(s *setup, f plan.File) {
			s.addBackup()
			s.wantDone(f, nil)
		},
		"the operator accepts it": func(s *setup, f plan.File) { s.wantDone(f, acceptMissingBackup) },
		"the operator rolls back": func(s *setup, f plan.File) {
			if r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, nil); r.Ended != runstate.EndedRolledBack {
				s.t.Errorf("%+v\n%s", r, progress)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := slowSetup(t, 1)
				s.withEtcd().approvesByScript = true
				f, old := s.plan(cluster.None), running(s.see().Cloud.Groups[0])
				s.release(f)

				r, progress := s.reconcileOnce(f, reconcile.Config{}, nil)
				if r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, notReplaced+"etcd cluster main has no backup") {
					t.Fatalf("%+v\n%s", r, progress)
				}
				if now := running(s.see().Cloud.Groups[0]); !slices.Equal(now, old) {
					t.Fatalf("the control plane has the instances %q; want %q", now, old)
				}
				goOn(s, f)
			})
		})
	}
}

func TestAScriptsApprovalHoldsOnlyWhileBackupsAreTaken(t *testing.T) {
	for _, isBroken := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := slowSetup(t, 1)
			s.backUpEtcd()
			s.approvesByScript = true
			f := s.runToEndOf(plan.StepUpdateControlPlane)
			s.release(f)

			s.booter.BreakBackups(func(string) bool { return isBroken })
			time.Sleep(61 * time.Minute)

			r, progress := s.reconcileOnce(f, reconcile.Config{}, nil)
			if strings.Contains(r.Why, notReplaced+"the latest backup") != isBroken || (r.Ended == runstate.EndedDone) == isBroken {
				t.Errorf("the backups have ended: %t; got %+v\n%s", isBroken, r, progress)
			}
		})
	}
}
