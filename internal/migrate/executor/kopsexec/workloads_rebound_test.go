package kopsexec_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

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
		a.checkNodesAreOpen()
	})
}

func TestAPodThatReturnsToItsDrainedNodeIsFollowedPastTheTermination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		legacy := workloadtest.Workload{Name: "legacy", Replicas: 2, OnePerNode: true, ToleratesAll: true, Fault: workloadtest.ImageNotFound}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{legacy}})

		result, progress := a.wantEnd(runstate.EndedStopped, journal.Forward, nil)

		least := a.apps.Record(victim).LeastReady
		if least != 1 || !strings.Contains(result.Why, victim) || !strings.Contains(result.Why, "not found") {
			t.Errorf("%d pods were left, want 1; stopped for %s\n%s\n%s", least, result.Why, a.apps.History(victim), progress)
		}
	})
}
