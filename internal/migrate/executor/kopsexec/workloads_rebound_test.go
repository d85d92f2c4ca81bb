package kopsexec_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

//tier:full
func TestHealthyWorkloadsThatTolerateACordonStopNoMigration(t *testing.T) {
	forEachSeed(t, healthySeeds, func(t *testing.T, seed int) {
		d := newDice(2000 + seed)
		c := d.cluster(seed)
		c.noSurge = seed%4 == 3
		for i, kind := range []workloadtest.Kind{workloadtest.Deployment, workloadtest.Deployment, workloadtest.StatefulSet} {
			w := d.withBudget(d.workload(kind, fmt.Sprint("operator-", i), d.between(1, 4)))
			w.ToleratesAll = true
			c.workloads = append(c.workloads, w)
		}
		a := setupWithApps(t, c)

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, nil)

		for _, w := range c.workloads {
			a.checkWhole(w.Key(), progress)
		}
		a.checkLimits(progress)
		a.checkNothingIsLeft()
	})
}

func TestAPodThatToleratesEveryTaintIsKeptIfItsImageIsLost(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		legacy := workloadtest.Workload{Kind: kind, Name: "legacy", Replicas: 2, ToleratesAll: true, Fault: workloadtest.ImageNotFound}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{legacy}})

		a.checkUntouched(victim, a.wantStopFor("not found", nil))
	})
}

// The role allows no trial, so only the termination shows that the pod cannot start.
func TestAPodThatReturnsToItsDrainedNodeIsFollowedPastTheTermination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		legacy := workloadtest.Workload{Name: "legacy", Replicas: 2, OnePerNode: true, ToleratesAll: true, Fault: workloadtest.ImageNotFound}
		a := setupWithApps(t, appCluster{releasedRole: true, workloads: []workloadtest.Workload{legacy}})

		result, progress := a.pass(journal.Forward, nil)

		a.checkStopNames(map[string]string{victim: "not found"}, result, progress)
		least := a.apps.Record(victim).LeastReady
		if least != 1 {
			t.Errorf("%d pods were left, want 1\n%s\n%s", least, a.apps.History(victim), progress)
		}
	})
}

func TestPodsThatStartOnDrainedWorkersDuringTheSoakMoveLikeOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gateway := workloadtest.Workload{Name: "gateway", Replicas: 4, ToleratesAll: true, Startup: 10 * time.Second}
		a := setupWithApps(t, appCluster{workers: 3, workloads: []workloadtest.Workload{{Name: "cache"}}})

		progress := a.wantMigrated(a.by(a.duringSoak(2*time.Minute, func() { a.apps.Add(gateway) })))

		history := a.apps.History(gateway.Key())
		for _, node := range a.oldWorkers[:2] {
			late := regexp.MustCompile(`(\S+) is bound to ` + node).FindStringSubmatch(history)
			if late == nil || !strings.Contains(history, late[1]+" is evicted") {
				t.Errorf("want a pod to start on %s, and to be evicted\n%s\n%s", node, history, progress)
			}
		}
	})
}
