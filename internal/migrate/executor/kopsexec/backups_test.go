package kopsexec_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestTheApprovalOfTheControlPlaneComesWithTheAgeOfTheBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.editObject("config", "  subnets:", "  etcdClusters: [{name: main}]\n  subnets:")
		e := s.executor(s.planFor(plan.Options{}), nil)
		want := func(step plan.StepID, text string) {
			t.Helper()
			lines := e.AdviseApproval(t.Context(), plan.Planned{ID: step})
			if got := strings.Join(lines, "\n"); !strings.HasPrefix(got, text) || (got == "") != (text == "") {
				t.Errorf("before %s: %q, want %q", step, got, text)
			}
		}
		want(plan.StepScrub, "")
		want(plan.StepRollControlPlane, "warning: etcd cluster main has no backup")
		time.Sleep(time.Minute) // until etcd-manager's first attempt is over
		s.addBackup()
		time.Sleep(6 * time.Minute)
		want(plan.StepRollControlPlane, "the latest backup of etcd cluster main is 6 min old")
	})
}

// backUpEtcd gives the cluster the etcd cluster main, with a backup.
func (s *setup) backUpEtcd() {
	s.withEtcd().addBackup()
}

// addBackup stores a backup of the etcd cluster main. The booter takes the later ones.
func (s *setup) addBackup() {
	s.editObject("backups/etcd/main/"+time.Now().UTC().Format(time.RFC3339)+"-000001/_etcd_backup.meta", "", "{}")
}

const cannotRestore = "warning: no backup of etcd cluster main can be restored: the etcd-manager of kOps 1.35.0 cannot restore etcd 3.6"

func TestTheApprovalJudgesTheEtcdManagerThatStillRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 1)
		s.backUpEtcd()
		f := s.runToEndOf(plan.StepUpdateControlPlane)
		e := s.executor(f, func(c *kopsexec.Config) {
			c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) { o.Groups[0].Instances[0].Boot.KopsVersion = "1.35.0" }}
		})
		if got := e.AdviseApproval(t.Context(), plan.Planned{ID: plan.StepRollControlPlane}); len(got) != 1 || !strings.HasPrefix(got[0], cannotRestore) {
			t.Errorf("got %q, want %q", got, cannotRestore)
		}
	})
}

func TestARollbackOfTheControlPlaneWarnsBeforeItsFirstStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 1)
		s.backUpEtcd()
		f := s.runToEndOf(plan.StepRollControlPlane)
		oldKops := func(c *kopsexec.Config) { c.OldKops.Version = "1.35.0" }

		preview, err := reconcile.DryRun(t.Context(), reconcile.Config{Plan: f, Store: s.store, Executor: s.executor(f, oldKops), Owner: "test", Direction: journal.Back}, false)
		if err != nil || len(preview.Steps) == 0 {
			t.Fatalf("%+v, %v", preview, err)
		}
		for _, step := range preview.Steps {
			if warns := strings.HasPrefix(strings.Join(step.Advice, ""), cannotRestore); warns != (step.ID == plan.StepRollControlPlane) {
				t.Errorf("the dry run's advice on %s is %q", step.ID, step.Advice)
			}
		}
		r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, oldKops)
		if r.Ended != runstate.EndedRolledBack || !strings.HasPrefix(progress.String(), "note "+cannotRestore) {
			t.Errorf("%+v; want a rollback that begins with %q\n%s", r, cannotRestore, progress)
		}
	})
}
