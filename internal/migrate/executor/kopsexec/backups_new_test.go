package kopsexec_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const (
	backedUp  = "the new control plane has backed up etcd cluster main"
	noBackups = "the new control plane takes no backups of etcd cluster main"
)

func acceptMissingBackup(c *kopsexec.Config) {
	c.AcceptsLoss = func(id, subject string) bool { return id == "MU712" && subject == c.Problem.Cluster }
}

// endBackupsWithTheOldNodes returns a cluster whose new control-plane nodes take no backups.
func endBackupsWithTheOldNodes(t *testing.T) *setup {
	s, _ := slowSetup(t, 1)
	s.backUpEtcd()
	old := s.kube.Nodes()
	s.booter.BreakBackups(func(instance string) bool { return !slices.Contains(old, instance) })
	return s
}

func TestAHealthyControlPlaneShowsItsBackupOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 1)
		s.backUpEtcd()
		f := s.plan(cluster.None)
		s.release(f)

		if progress := s.wantDone(f, nil).String(); strings.Count(progress, backedUp) != 1 {
			t.Errorf("want %q once in:\n%s", backedUp, progress)
		}
	})
}

func TestNoCleanupFollowsAControlPlaneThatTakesNoBackups(t *testing.T) {
	for name, goOn := range map[string]func(*setup, plan.File){
		"the cause is fixed": func(s *setup, f plan.File) {
			s.booter.BreakBackups(func(string) bool { return false })
			if progress := s.wantDone(f, nil).String(); !strings.Contains(progress, backedUp) {
				s.t.Errorf("want %q in:\n%s", backedUp, progress)
			}
		},
		"the operator accepts it": func(s *setup, f plan.File) { s.wantDone(f, acceptMissingBackup) },
		"the operator rolls back": func(s *setup, f plan.File) {
			r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, nil)
			if r.Ended != runstate.EndedRolledBack || strings.Contains(progress.String(), "from the new control plane") {
				s.t.Errorf("%+v\n%s", r, progress)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := endBackupsWithTheOldNodes(t)
				f := s.plan(cluster.None)
				s.release(f)

				for range 2 { // waiting does not make the old backups count as missing
					r, progress := s.reconcileOnce(f, reconcile.Config{}, nil)
					if r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, noBackups) || !strings.Contains(r.Why, "logs -l k8s-app=etcd-manager-main") {
						t.Fatalf("%+v\n%s", r, progress)
					}
					time.Sleep(time.Hour)
				}
				goOn(s, f)
			})
		})
	}
}

func TestARunThatHasNotWaitedForABackupDoesSoBeforeItsCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := endBackupsWithTheOldNodes(t)
		f := s.plan(cluster.None)
		s.release(f)
		if r, progress := s.reconcileOnce(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepRollControlPlane))}, acceptMissingBackup); !strings.Contains(r.Why, "the test stops here") {
			t.Fatalf("%+v\n%s", r, progress)
		}

		if r, progress := s.reconcileOnce(f, reconcile.Config{}, nil); !strings.Contains(r.Why, noBackups) {
			t.Fatalf("%+v\n%s", r, progress)
		}
		if r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, nil); r.Ended != runstate.EndedRolledBack {
			t.Errorf("%+v\n%s", r, progress)
		}
	})
}
