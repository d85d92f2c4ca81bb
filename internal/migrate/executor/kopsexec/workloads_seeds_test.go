package kopsexec_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

func forEachSeed(t *testing.T, seeds int, test func(t *testing.T, seed int)) {
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, seed) })
		})
	}
}

// disturb returns the workloads' API. In two of three cases, shop/web is rolled out or scaled while its first pod moves.
func (a *appSetup) disturb(d dice) http.RoundTripper {
	const web = "shop/web"
	delay, replicas := d.seconds(0, 30), d.between(1, 10)

	switch d.IntN(3) {
	case 0:
		a.disturbed = web
		return a.duringMove("web", delay, func() { a.apps.Rollout(web) })
	case 1:
		a.disturbed = web
		return a.duringMove("web", delay, func() { a.apps.Scale(web, replicas) })
	}

	return a.apps
}

func killsOf(seed int) int { return max(0, seed%5-2) }

// migrateRoughly runs the migration while a workload is disturbed, and the consumer is scaled to zero if there is one. With one seed
// in five, a process is killed at a random moment of the moves, and with another two processes are. A new one then continues.
func (a *appSetup) migrateRoughly(seed int) (reconcile.Result, *trace) {
	a.t.Helper()

	d := newDice(3000 + seed)
	api := duringMoveThrough(a.disturb(d), "consumer", d.seconds(0, 20), func() { a.apps.Scale(consumer, 0) })

	for range killsOf(seed) {
		fuse, changesLeft, points := &killtest.Fuse{}, d.between(1, 4*a.workers), d.between(1, 12)
		result, progress := a.passMortal(fuse, afterEach(api, func(r *http.Request) {
			if !changesPod(r, "") {
				return
			}

			changesLeft--
			if changesLeft == 0 {
				fuse.DieAfter(points)
			}
		}), nil)
		if fuse.Dead() == nil {
			return result, progress
		}

		a.breakLockAfter(d.seconds(0, 180))
	}

	return a.pass(journal.Forward, a.by(api))
}

func TestHealthyWorkloadsStopNoMigration(t *testing.T) {
	t.Cleanup(func() { wantNineOfTenDown(t) })

	forEachSeed(t, healthySeeds, func(t *testing.T, seed int) {
		a := setupWithApps(t, healthyCluster(seed))
		if seed%7 == 4 && !a.noSurge {
			a.rollBackDuringSoak(newDice(9000 + seed))
			return
		}
		a.addHazard(seed)
		checkAnnounced := a.announceDowntime()

		result, progress := a.migrateRoughly(seed)

		var agreed []string
		if a.podsPerNode > 0 && slices.ContainsFunc(result.Stop.Workloads, asksForRoom) {
			result, progress, agreed = a.agreeToLackOfRoom(result)
		}

		a.checkEnded(runstate.EndedDone, result, progress)
		a.checkMoves(progress, agreed...)
		a.checkNothingIsOver(progress)
		checkAnnounced(progress)
		a.checkReportedOutages(progress)
	})
}

// addHazard gives five of seven clusters with a surge something that launching many workers makes worse.
func (a *appSetup) addHazard(seed int) {
	hazards := map[int]func(dice){0: a.limitRoom, 1: a.addAutoscaler, 2: a.limitPulls, 3: a.interruptSpot, 6: a.limitRoom}
	if add := hazards[seed%7]; add != nil && !a.noSurge {
		add(newDice(9000 + seed))
	}
}

// rollBackDuringSoak pauses a migration soon after its first drain has begun, and rolls it back.
func (a *appSetup) rollBackDuringSoak(d dice) {
	a.t.Helper()
	soakInterruptions["a pause"](a, d.seconds(10, 180))

	_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)
	a.checkLimits(progress)
	a.checkNothingIsLeft()
	a.checkNoInstanceIsLeftOver()
	a.checkReportedOutages(progress)
}

// agreeToLackOfRoom continues in a full cluster without a surge, which cannot drain a node with two members of a quorum unless the operator
// agrees. The pods of a workload that is ignored may then take the room of others, which stops the run until it has opened its nodes again.
func (a *appSetup) agreeToLackOfRoom(stopped reconcile.Result) (result reconcile.Result, progress *trace, agreed []string) {
	var patterns []string

	result = stopped
	for range 2 * len(a.workloads) {
		for _, row := range result.Stop.Workloads {
			if _, key, _ := strings.Cut(row.Name, " "); asksForRoom(row) {
				patterns, agreed = append(patterns, row.IgnorePods...), append(agreed, key)
			}
		}

		result, progress = a.pass(journal.Forward, ignoring(patterns...))
		if result.Stop.Cause != runstate.CauseWorkload {
			break
		}
	}

	return result, progress, agreed
}

func asksForRoom(row journal.Workload) bool {
	return strings.Contains(row.Reason, "would be down together with")
}

// An obstacle keeps a workload from starting on new nodes.
type obstacle struct {
	workloadtest.Workload
	// reason is a part of what Kubernetes says about it. If only an event has that, withoutEvents matches what the pod itself shows.
	reason, withoutEvents string
	// showsInTrial is true if a dry run or a trial pod meets it, so that no pod has to be evicted.
	showsInTrial bool
	// hitsOldNodes is true if an evicted pod cannot be put back. An older role cannot save such a workload.
	hitsOldNodes bool
}

var obstacles = []obstacle{
	{Fault: workloadtest.ImageNotFound, reason: "not found", showsInTrial: true},
	{NodeSelector: oldLabel, reason: "didn't match Pod's node affinity/selector"},
	{VolumeZone: oldZone, reason: "didn't match PersistentVolume's node affinity"},
	{Fault: workloadtest.Crash, reason: "CrashLoopBackOff"},
	{Fault: workloadtest.Crash, NoProbe: true, reason: "CrashLoopBackOff"},
	{Fault: workloadtest.SandboxFails, reason: "failed to assign an IP address", withoutEvents: "ContainerCreating", showsInTrial: true},
	{Fault: workloadtest.MountFails, reason: "hostPath type check failed", withoutEvents: "ContainerCreating", showsInTrial: true},
	{Fault: workloadtest.AttachFails, reason: "Could not attach volume", withoutEvents: "ContainerCreating"},
	{Fault: workloadtest.CreateContainerError, reason: "apparmor profile not found", showsInTrial: true},
	{Fault: workloadtest.RunContainerError, reason: "OCI runtime create failed"},
	{Fault: workloadtest.NeverReady, reason: "Readiness probe failed", withoutEvents: "is not ready"},
	{Fault: workloadtest.CrashLater, WorksFor: 5 * time.Second, reason: "CrashLoopBackOff"},
	{Fault: workloadtest.ImageNotFound, PullsAlways: true, reason: "not found", showsInTrial: true, hitsOldNodes: true},
	{Fault: workloadtest.CreationDenied, reason: "the image is not signed", showsInTrial: true, hitsOldNodes: true},
	{Fault: workloadtest.SecretDeleted, reason: `"legacy" not found`, showsInTrial: true, hitsOldNodes: true},
	{Fault: workloadtest.ConfigMapDeleted, reason: `"legacy" not found`, showsInTrial: true, hitsOldNodes: true},
	{Fault: workloadtest.CrashLater, CrashesSlowly: true, NoProbe: true},
}

// reasonPattern matches the reason of the stop. If Muster may read enough, it knows of a volume's zone before the scheduler is asked.
func (o obstacle) reasonPattern(c appCluster) string {
	const foreseen = "has no other node that can attach the volume"

	switch {
	case o.VolumeZone == "":
		return regexp.QuoteMeta(o.reason)
	case c.hasFullRole():
		return foreseen
	default:
		return foreseen + "|" + regexp.QuoteMeta(o.reason)
	}
}

// brokenCluster returns the cluster of a seed, and what keeps its victim from moving. Obstacles and kinds take turns.
func brokenCluster(seed int) (appCluster, obstacle) {
	d := newDice(1000 + seed)
	c := d.cluster(seed)

	kinds := []workloadtest.Kind{workloadtest.Deployment, workloadtest.StatefulSet, workloadtest.Custom}
	o := obstacles[seed%len(obstacles)]
	if o.hitsOldNodes {
		c.restricted, c.releasedRole = false, false
	}
	if c.restricted && o.withoutEvents != "" {
		o.reason = o.withoutEvents
	}

	w := d.withBudget(d.workload(kinds[seed%len(kinds)], "legacy", d.between(1, 5)))
	w.Fault, w.WorksFor, w.NoProbe, w.PullsAlways = o.Fault, o.WorksFor, o.NoProbe, o.PullsAlways
	w.NodeSelector, w.VolumeZone = o.NodeSelector, o.VolumeZone
	if o.CrashesSlowly {
		w.CrashesSlowly, w.WorksFor = true, d.seconds(15, 60)
	}
	if c.restricted && o.Fault == workloadtest.Crash { // a budget refuses its eviction, and that role may not delete it
		w.Budget = nil
	}
	if !w.NoProbe && d.oneIn(3) {
		w.DependsOn = database
	}
	c.workloads = append(d.everydayWorkloads(c), w)
	d.addDelicateWorkloads(&c, seed)

	return c, o
}

// checkLateCrash judges a run whose victim crashes only after it has been ready. By then its old nodes may be gone, and the run over.
// A process that was killed may have missed the crash.
func (a *appSetup) checkLateCrash(progress *trace, wasKilled bool) {
	a.t.Helper()

	const timeToNotice = 15 * time.Second
	secondCrash := a.apps.Record(victim).SecondCrash
	couldGoBack := !secondCrash.IsZero() && a.hasOldWorkerAt(secondCrash.Add(timeToNotice))

	a.checkLimits(progress)
	a.checkNothingIsLeft()

	for _, w := range a.workloads {
		if w.Key() == victim && couldGoBack && !wasKilled {
			time.Sleep(w.Shutdown + w.Lag + w.Pull)
			a.checkBackAfterCrash(w, progress)
		}
	}
}

func TestAWorkloadThatCannotStartOnNewNodesStopsTheMigrationWithAllItsPods(t *testing.T) {
	forEachSeed(t, brokenSeeds, func(t *testing.T, seed int) {
		c, o := brokenCluster(seed)
		a := setupWithApps(t, c)
		if seed%5 == 0 {
			a.limitRoom(newDice(9000 + seed))
		}

		result, progress := a.migrateRoughly(seed)

		if o.CrashesSlowly {
			a.checkLateCrash(progress, killsOf(seed) > 0)
			return
		}

		a.checkStoppedFor(o.reasonPattern(c), result, progress)
		if o.showsInTrial && c.hasFullRole() {
			a.checkUntouched(victim, progress)
		}
		if t.Failed() {
			return
		}

		// A budget still protects the pods that are left, so the operator gives it up together with the workload.
		a.apps.DeleteBudget(victim)
		_, progress = a.wantEnd(runstate.EndedDone, journal.Forward, ignoring(result.Stop.IgnorePods...))
		a.checkMoves(progress, victim)
		a.checkNoInstanceIsLeftOver()
	})
}
