package kopsexec_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

func TestADeploymentWithOneReplicaIsNeverDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{
			{Name: "web", Startup: 20 * time.Second},
			{Name: "guarded", Startup: 20 * time.Second, Budget: &workloadtest.Budget{MinAvailable: 1}},
		}})

		progress := a.wantMigrated(nil)

		for _, w := range a.workloads {
			a.checkUntouched(w.Key(), progress)
			record := a.apps.Record(w.Key())
			if !record.Proven || record.MostPods != 2 {
				t.Errorf("%s: %+v; want two pods at most, and one on a new node", w.Key(), record)
			}
		}
	})
}

// During a surge the API server would allow the eviction.
func TestABudgetWithMaxUnavailable0StopsTheMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := workloadtest.Workload{Name: "web", Replicas: 2, Budget: &workloadtest.Budget{MaxUnavailable: 0}}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{web}})

		result, progress := a.wantEnd(runstate.EndedStopped, journal.Forward, nil)

		record := a.apps.Record(web.Key())
		said := strings.ToLower(fmt.Sprint(result.Why, result.Stop.Workloads))
		if record.Evictions > 0 || record.MostReleased > 0 || !strings.Contains(said, "budget") {
			t.Errorf("%+v; stopped for %s\n%s", record, said, progress)
		}
		a.checkNothingIsLeft()

		a.apps.DeleteBudget(web.Key())
		a.checkUntouched(web.Key(), a.wantMigrated(nil))
	})
}

func TestAPodThatIsInItsSuccessorsWayIsEvictedWithoutAStop(t *testing.T) {
	const shutdown = 3 * time.Minute

	for name, w := range map[string]workloadtest.Workload{
		"a full quota":                  {Replicas: 2, FullQuota: true},
		"a StatefulSet in a full quota": {Replicas: 2, FullQuota: true, Kind: workloadtest.StatefulSet},
		"a ReadWriteOnce claim":         {ReadWriteOnce: true},
		"the strategy Recreate":         {Recreate: true},
		"a Service that selects a hash": {ServiceSelectsHash: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w.Name, w.Startup, w.Shutdown = "web", 20*time.Second, shutdown
				a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{w}})

				progress := a.wantMigrated(nil)

				a.checkWhole(w.Key(), progress)
				record := a.apps.Record(w.Key())
				if record.MostPods > record.Replicas || record.LongestDown > shutdown+time.Minute {
					t.Errorf("%+v\n%s\n%s", record, a.apps.History(w.Key()), progress)
				}
			})
		})
	}
}

func TestALeaderMovesIfItsStrategyAllowsAllPodsToBeUnavailable(t *testing.T) {
	for name, vault := range map[string]workloadtest.Workload{
		"Recreate":                       {Recreate: true},
		"a Deployment's maxUnavailable":  {MaxUnavailable: 2},
		"a StatefulSet's maxUnavailable": {MaxUnavailable: 2, Kind: workloadtest.StatefulSet},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				vault.Name, vault.Replicas, vault.HasLeader, vault.Startup = "vault", 2, true, 20*time.Second
				a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{vault}})

				progress := a.wantMigrated(nil)

				a.checkWhole(vault.Key(), progress)
				down := a.apps.Record(vault.Key()).LongestDown
				if down > vault.Startup || strings.Contains(progress.String(), "URGENT") {
					t.Errorf("it had no leader for %s\n%s\n%s", down, a.apps.History(vault.Key()), progress)
				}
			})
		})
	}
}

func TestADeploymentThatIsDeletedDuringItsMoveLeavesNoPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := workloadtest.Workload{Name: "web", Replicas: 2, Startup: 2 * time.Minute}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{web}})

		progress := a.wantMigrated(a.by(a.duringMove(web.Name, 20*time.Second, func() { a.apps.Delete(web.Key()) })))

		if a.apps.Record(web.Key()).MostReleased != 1 || len(a.apps.Pods(web.Key())) > 0 {
			t.Errorf("want one pod to be released, and none to stay\n%s\n%s", a.apps.History(web.Key()), progress)
		}
	})
}

// A StatefulSet creates no pod while an earlier one still terminates.
//
//tier:full
func TestANodeStaysWhileAnotherNodesPodTerminates(t *testing.T) {
	forEachSeed(t, 6, func(t *testing.T, seed int) {
		db := workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet, Replicas: 6, OnePerNode: true, Startup: 20 * time.Second, Shutdown: 2 * time.Minute}
		c := appCluster{seed: uint64(seed), workers: 6, maxAway: 4, bootTime: time.Minute, releasedRole: seed%2 == 1, workloads: []workloadtest.Workload{db}}

		setupWithApps(t, c).wantMigrated(nil)
	})
}
