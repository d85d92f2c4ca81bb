package kopsexec_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// From outside, a standby that is never ready looks like a hung replica.
func TestALeaderWhoseStrategyAllowsNoOutageMovesOnlyIfTheOperatorAgrees(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		vault := workloadtest.Workload{Kind: kind, Name: "vault", Replicas: 2, HasLeader: true, Startup: 20 * time.Second}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{vault}})

		result, progress := a.pass(journal.Forward, nil)

		a.checkStopNames(map[string]string{vault.Key(): "."}, result, progress)
		a.checkUntouched(vault.Key(), progress)
		a.checkMoves(progress)

		_, progress = a.wantEnd(runstate.EndedDone, journal.Forward, ignoring(result.Stop.IgnorePods...))
		a.checkWhole(vault.Key(), progress)
		a.checkMoves(progress, vault.Key())
	})
}

// Whether the run stops depends on which pod's node comes first, since the successor of the hung pod is healthy.
//
//tier:full
func TestAHungReplicaCountsAgainstTheLimit(t *testing.T) {
	kinds := []workloadtest.Kind{workloadtest.Deployment, workloadtest.StatefulSet, workloadtest.Custom}

	forEachSeed(t, 6, func(t *testing.T, seed int) {
		w := workloadtest.Workload{Kind: kinds[seed%len(kinds)], Name: "hung", Replicas: 2, Hung: 1, OnePerNode: true, Startup: time.Minute}
		a := setupWithApps(t, appCluster{seed: uint64(seed), restricted: seed >= len(kinds), workloads: []workloadtest.Workload{w}})

		result, progress := a.pass(journal.Forward, nil)

		if result.Ended != runstate.EndedDone {
			a.checkStopNames(map[string]string{w.Key(): "."}, result, progress)
		}
		a.checkUntouched(w.Key(), progress)
		a.checkMoves(progress)
	})
}

func TestAPodThatIsDownWhileItMovesMovesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := appCluster{workers: 6, zones: 3}
		for n := range 6 {
			c.workloads = append(c.workloads,
				workloadtest.Workload{Name: fmt.Sprint("checkout", n), Recreate: true, Startup: 20 * time.Second},
				workloadtest.Workload{Name: fmt.Sprint("db", n), Kind: workloadtest.StatefulSet, Startup: 20 * time.Second})
		}
		a := setupWithApps(t, c)

		// The scheduler prefers emptier nodes, and so the old ones of the other groups to the new ones of the first.
		a.apps.Add(workloadtest.Workload{Kind: workloadtest.DaemonSet, Name: "cache", MilliCPU: 8000, NodeSelector: map[string]string{groupLabel: "nodes-a"}})

		progress := a.wantMigrated(nil)

		for _, w := range c.workloads {
			evictions := a.apps.Record(w.Key()).Evictions
			if evictions != 1 {
				t.Fatalf("%s was evicted %d times\n%s\n%s", w.Key(), evictions, a.apps.History(w.Key()), progress)
			}
		}
	})
}

// The slow neighbour keeps the run from reaching the last old worker before the crashes.
func TestApplicationsThatCrashLateAreEachBackWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var crashing []workloadtest.Workload
		for n, worksFor := range []time.Duration{30 * time.Second, 45 * time.Second, 2 * time.Minute} {
			crashing = append(crashing, workloadtest.Workload{
				Name: fmt.Sprint("legacy", n), Replicas: 2, OnePerNode: true, NoProbe: true,
				Fault: workloadtest.CrashLater, CrashesSlowly: true, WorksFor: worksFor,
			})
		}
		slow := workloadtest.Workload{Kind: workloadtest.StatefulSet, Namespace: "search", Name: "index", Replicas: 2, OnePerNode: true, Startup: 8 * time.Minute}
		a := setupWithApps(t, appCluster{workloads: append([]workloadtest.Workload{slow}, crashing...)})

		_, progress := a.wantEnd(runstate.EndedStopped, journal.Forward, nil)

		time.Sleep(10 * time.Minute)
		for _, w := range crashing {
			a.checkBackAfterCrash(w, progress)
			a.checkWhole(w.Key(), progress)
		}
		a.checkLimits(progress)
		a.checkNothingIsLeft()
	})
}
