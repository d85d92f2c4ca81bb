package kopsexec_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestTheApprovalOfTheControlPlaneComesWithTheAgeOfTheBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeScene(t, nil, "")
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
		s.editObject("backups/etcd/main/"+time.Now().UTC().Format(time.RFC3339)+"-000001/_etcd_backup.meta", "", "{}")
		time.Sleep(6 * time.Minute)
		want(plan.StepRollControlPlane, "the latest backup of etcd cluster main is 6 min old")
	})
}
