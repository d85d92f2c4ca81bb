package kopsexec_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// forEachKind runs a test for a kind of workload that surges, and for one that is tried and then evicted.
func forEachKind(t *testing.T, test func(t *testing.T, kind workloadtest.Kind)) {
	for _, kind := range []workloadtest.Kind{workloadtest.Deployment, workloadtest.StatefulSet} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, kind) })
		})
	}
}

// With the pull policy Always, not even the old node could start the pod again.
func TestTheOnlyPodOfALostImageThatIsAlwaysPulledIsNeverStopped(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		legacy := workloadtest.Workload{Kind: kind, Name: "legacy", PullsAlways: true, Fault: workloadtest.ImageNotFound}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{legacy}})

		a.checkUntouched(victim, a.wantStopFor("not found", nil))

		_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)
		a.checkUntouched(victim, progress)
		a.checkNothingIsLeft()
	})
}

// A full quota has no room for a trial pod, so the pod is evicted before anybody knows that its image is lost.
func TestTheStopForAnUntriedPodSaysWhereItsImageIs(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		legacy := workloadtest.Workload{Kind: kind, Name: "legacy", PullsAlways: true, FullQuota: true, Fault: workloadtest.ImageNotFound}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{legacy}})

		result, progress := a.pass(journal.Forward, nil)

		a.checkStopNames(map[string]string{victim: "not found"}, result, progress)
		if advice := result.Stop.Workloads[0].Advice; !strings.Contains(advice, "may have the last copy of the image") {
			t.Errorf("the advice is %q", advice)
		}

		a.apps.SetFault(victim, "")
		time.Sleep(5 * time.Minute) // the kubelet's longest back-off
		a.checkWhole(victim, a.wantMigrated(nil))
	})
}

func TestARollbackStopsForALostImageThatIsAlwaysPulled(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{{Kind: kind, Name: "legacy", PullsAlways: true}}})
		a.migrateUpTo(numberOf(a.file, plan.StepRollWorkers))
		a.apps.SetFault(victim, workloadtest.ImageNotFound)

		result, progress := a.pass(journal.Back, nil)

		a.checkStoppedFor("not found", result, progress) // an evicted pod would not be back

		a.apps.SetFault(victim, "")
		_, progress = a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)
		a.checkWhole(victim, progress)
		a.checkMoves(progress)
	})
}

func TestARollbackKeepsTheOnlyNodeOnWhichAWorkloadRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{})
		a.migrateUpTo(numberOf(a.file, plan.StepCanary))

		// Only the canary is in this zone, and later nodes cannot pull the image.
		a.apps.Add(workloadtest.Workload{Name: "legacy", VolumeZone: "us-east-1a"})
		time.Sleep(time.Minute)
		a.apps.SetFault(victim, workloadtest.ImageNotFound)

		result, progress := a.pass(journal.Back, nil)

		a.checkStoppedFor("not found", result, progress)

		_, progress = a.wantEnd(runstate.EndedRolledBack, journal.Back, ignoring(result.Stop.IgnorePods...))
		a.checkMoves(progress, victim)
	})
}

func TestAPodWhoseSecretIsGoneIsNotStopped(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{{Kind: kind, Name: "legacy", Fault: workloadtest.SecretDeleted}}})

		a.checkUntouched(victim, a.wantStopFor(`secrets? "legacy" not found`, nil))

		a.apps.SetFault(victim, "")
		a.checkWhole(victim, a.wantMigrated(nil))
	})
}

// After the fix, the controller's back-off must not bring the old refusal back.
func TestAPodWhoseSuccessorWouldBeDeniedIsNotStopped(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{{Kind: kind, Name: "legacy", Fault: workloadtest.CreationDenied}}})

		a.checkUntouched(victim, a.wantStopFor("the image is not signed", nil))

		time.Sleep(10 * time.Minute)
		a.apps.SetFault(victim, "")
		a.checkWhole(victim, a.wantMigrated(nil))
	})
}

func TestOneStopNamesAllFragileWorkloadsWithinThreeMinutes(t *testing.T) {
	fragile := map[string]workloadtest.Workload{
		"registry.example.com/always": {Name: "always", PullsAlways: true, Fault: workloadtest.ImageNotFound},
		"registry.example.com/agent":  {Name: "agent", ToleratesAll: true, Fault: workloadtest.ImageNotFound},
		"registry.example.com/wiki":   {Name: "wiki", Recreate: true, Fault: workloadtest.ImageNotFound},
		"the image is not signed":     {Name: "unsigned", Kind: workloadtest.StatefulSet, Fault: workloadtest.CreationDenied},
		`"login" not found`:           {Name: "login", Fault: workloadtest.SecretDeleted},
		`"proxy" not found`:           {Name: "proxy", Kind: workloadtest.StatefulSet, Fault: workloadtest.ConfigMapDeleted},
		"hostPath type check failed":  {Name: "ledger", Kind: workloadtest.Custom, Fault: workloadtest.MountFails},
	}

	synctest.Test(t, func(t *testing.T) {
		c := appCluster{workloads: []workloadtest.Workload{{Name: "web", Replicas: 4, Startup: 30 * time.Second}}}
		reasons := map[string]string{}
		for _, reason := range slices.Sorted(maps.Keys(fragile)) {
			w := fragile[reason]
			w.Replicas, w.OnePerNode, w.NodeSelector = 2, true, map[string]string{groupLabel: "nodes-a"} // so that the canary has one of each
			c.workloads, reasons[w.Key()] = append(c.workloads, w), reason
		}
		a := setupWithApps(t, c)

		var began time.Time
		api := afterEach(a.apps, func(r *http.Request) {
			if began.IsZero() && changesPod(r, "") {
				began = time.Now()
			}
		})
		result, progress := a.pass(journal.Forward, a.by(api))

		a.checkStopNames(reasons, result, progress)
		if time.Since(began) > 3*time.Minute {
			t.Errorf("the stop came %s after the first move\n%s", time.Since(began), progress)
		}
		a.checkMoves(progress)

		for key := range reasons {
			a.checkUntouched(key, progress)
			a.apps.SetFault(key, "")
		}
		a.wantMigrated(nil)
	})
}

func TestGivingUpOneWorkloadGivesUpNoneWithALongerName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{
			{Kind: workloadtest.StatefulSet, Name: "postgres", Fault: workloadtest.ImageNotFound},
			{Kind: workloadtest.StatefulSet, Name: "postgres-15", Fault: workloadtest.ImageNotFound},
		}})

		result, progress := a.pass(journal.Forward, ignoring("shop/statefulset/postgres"))

		a.checkStopNames(map[string]string{"shop/postgres-15": "not found"}, result, progress)
		a.checkUntouched("shop/postgres-15", progress)
		a.checkMoves(progress, "shop/postgres")
	})
}

func TestACronJobWhoseImageIsOnlyOnOldNodesKeepsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		report := workloadtest.Workload{Kind: workloadtest.CronJob, Name: "report", Every: 50 * time.Minute, RunFor: time.Second, Fault: workloadtest.ImageNotFound}
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{report}})

		result, progress := a.pass(journal.Forward, nil)

		a.checkStopNames(map[string]string{report.Key(): "not found"}, result, progress)
		if len(a.apps.Terminations()) > 0 {
			t.Errorf("terminated: %+v\n%s", a.apps.Terminations(), progress)
		}
		a.checkNothingIsLeft()

		a.apps.SetFault(report.Key(), "")
		a.wantMigrated(nil)
	})
}

// setupWithJob returns a cluster that is about to replace its canary, and has just started a pod of the Job shop/backup on each worker.
func setupWithJob(t *testing.T, job workloadtest.Workload) *appSetup {
	a := setupWithApps(t, appCluster{})
	a.migrateUpTo(numberOf(a.file, plan.StepCanary) - 1)

	job.Kind, job.Name, job.Replicas, job.OnePerNode = workloadtest.Job, "backup", 2, true
	a.apps.Add(job)
	time.Sleep(time.Second)

	return a
}

const backupJob = "shop/backup"

func (a *appSetup) checkJobCompleted(progress *trace) {
	a.t.Helper()

	record := a.apps.Record(backupJob)
	if record.Succeeded != 2 || record.Evictions > 0 || record.JobFailed {
		a.t.Errorf("%+v\n%s\n%s", record, a.apps.History(backupJob), progress)
	}
}

func TestAJobThatMustNotBeEvictedIsAwaited(t *testing.T) {
	for name, job := range map[string]workloadtest.Workload{
		"backoffLimit 0": {BackoffLimit: new(0)},
		"safe-to-evict":  {Annotations: map[string]string{"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}},
		"do-not-disrupt": {Annotations: map[string]string{"karpenter.sh/do-not-disrupt": "true"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				job.RunFor = 12 * time.Minute
				a := setupWithJob(t, job)

				a.checkJobCompleted(a.wantMigrated(nil))
			})
		})
	}
}

func TestTheOperatorDecidesOnAJobThatOutlastsTheDrainTimeout(t *testing.T) {
	for _, givesUp := range []bool{false, true} {
		t.Run(fmt.Sprint("gives up ", givesUp), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupWithJob(t, workloadtest.Workload{BackoffLimit: new(0), RunFor: 40 * time.Minute})

				result, progress := a.pass(journal.Forward, nil)

				a.checkStopNames(map[string]string{backupJob: "."}, result, progress)
				a.checkWhole(backupJob, progress)
				a.checkNothingIsLeft()

				if !givesUp {
					time.Sleep(25 * time.Minute)
					a.checkJobCompleted(a.wantMigrated(nil))
					return
				}

				_, progress = a.wantEnd(runstate.EndedDone, journal.Forward, ignoring(result.Stop.IgnorePods...))
				if !a.apps.Record(backupJob).JobFailed || !strings.Contains(progress.String(), "Job "+backupJob) {
					t.Errorf("want the Job to fail, and a line that names it: %+v\n%s", a.apps.Record(backupJob), progress)
				}
			})
		})
	}
}

func TestAWorkloadThatCrashesMinutesAfterItsMoveKeepsItsOtherNodes(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		legacy := workloadtest.Workload{Kind: kind, Name: "legacy", Replicas: 6, OnePerNode: true, Fault: workloadtest.CrashLater, WorksFor: 2 * time.Minute}
		a := setupWithApps(t, appCluster{workers: 6, maxAway: 1, bootTime: 90 * time.Second, workloads: []workloadtest.Workload{legacy}})

		result, progress := a.pass(journal.Forward, nil)
		time.Sleep(10 * time.Minute)

		a.checkStopNames(map[string]string{victim: "CrashLoopBackOff"}, result, progress)
		if a.apps.Record(victim).Ready == 0 {
			t.Errorf("no pod is left\n%s\n%s", a.apps.History(victim), progress)
		}
		a.checkLimits(progress)
		a.checkNothingIsLeft()
	})
}

// The image has left its registry, so only the pod's old node can run it.
//
//tier:full
func TestAPodThatIsUnreadyOnlyBecauseItsDatabaseMovesIsKept(t *testing.T) {
	for _, c := range []appCluster{{maxAway: 1}, {maxAway: 4}, {maxAway: 4, releasedRole: true}} {
		t.Run(fmt.Sprintf("max-away %d, released role %t", c.maxAway, c.releasedRole), func(t *testing.T) {
			forEachSeed(t, dependencySeeds, func(t *testing.T, seed int) {
				c := c
				c.seed, c.workers, c.bootTime = uint64(seed), 6, time.Minute
				c.workloads = []workloadtest.Workload{
					{Name: "db", Kind: workloadtest.StatefulSet, Startup: 3 * time.Minute},
					{Name: "legacy", DependsOn: database, Fault: workloadtest.ImageNotFound},
					{Name: "web", Replicas: 6, OnePerNode: true, Startup: 20 * time.Second, Budget: &workloadtest.Budget{MaxUnavailable: 1}},
				}

				setupWithApps(t, c).wantStopFor("not found", nil)
			})
		})
	}
}
