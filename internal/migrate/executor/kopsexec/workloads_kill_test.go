package kopsexec_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// passMortal runs the migration in a process that a fuse may kill. Each list of pods is a point too, so that it can die while it only
// waits. change may be nil.
func (a *appSetup) passMortal(fuse *killtest.Fuse, api http.RoundTripper, change func(*kopsexec.Config)) (reconcile.Result, *trace) {
	a.t.Helper()

	ctx, die := context.WithCancel(a.t.Context())
	defer die()
	fuse.Kill = func() {
		die()
		a.apps.ExcuseAbsence(time.Hour) // a dead process takes minutes to return; see breakLockAfter
	}

	mortalAPI := transportFunc(func(r *http.Request) (*http.Response, error) {
		if strings.HasSuffix(r.URL.Path, "/pods") {
			_ = fuse.Point() // killableAPI refuses the request of a dead process
		}

		return killableAPI{api, fuse}.RoundTrip(r)
	})

	executor := a.executor(a.file, func(c *kopsexec.Config) {
		a.killable(fuse)(c)
		useDefaults(c)
		a.by(mortalAPI)(c)
		if change != nil {
			change(c)
		}
	})

	a.release(a.file)
	progress := &trace{t: a.t}
	result, err := reconcile.Run(ctx, reconcile.Config{Plan: a.file, Store: killtest.Store{Store: a.store, Fuse: fuse}, Executor: executor, Owner: "test", Progress: progress})
	if err != nil && fuse.Dead() == nil {
		a.t.Fatalf("%v\n%s", err, progress)
	}

	return result, progress
}

// breakLockAfter lets time pass after a kill, and then makes way for the next process.
func (a *appSetup) breakLockAfter(pause time.Duration) {
	a.t.Helper()
	a.apps.ExcuseAbsence(pause)
	time.Sleep(pause)

	_, err := lock.Break(a.t.Context(), a.store, runstate.LockKey(a.name))
	if err != nil {
		a.t.Fatal(err)
	}
}

// pointsOfDrain runs the migration. It returns the number of points up to its first change of a pod, and up to the first termination
// or the stop.
func (a *appSetup) pointsOfDrain() (first, last int) {
	fuse := &killtest.Fuse{}

	var changedAt, terminatedAt atomic.Int64
	api := afterEach(a.apps, func(r *http.Request) {
		if changesPod(r, "") {
			changedAt.CompareAndSwap(0, int64(fuse.Passed()))
		}
	})

	a.passMortal(fuse, api, spyOn(func(call, _ string) {
		if call == "terminate" {
			terminatedAt.CompareAndSwap(0, int64(fuse.Passed()))
		}
	}))
	terminatedAt.CompareAndSwap(0, int64(fuse.Passed()))

	return int(changedAt.Load()), int(terminatedAt.Load())
}

// killDuringDrain kills a migration at the points from its first change of a pod until that node's termination or the stop, each in
// a run of its own, and then calls proceed.
func killDuringDrain(t *testing.T, w workloadtest.Workload, proceed func(*appSetup)) {
	c := appCluster{workloads: []workloadtest.Workload{w}}

	var first, last int
	synctest.Test(t, func(t *testing.T) { first, last = setupWithApps(t, c).pointsOfDrain() })
	if first == 0 || last <= first {
		t.Fatalf("the drain lasts from point %d to %d", first, last)
	}

	for at := first + 1; at <= last; at += workloadKillStride {
		t.Run(fmt.Sprint("point ", at-first), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupWithApps(t, c)
				a.passMortal(&killtest.Fuse{At: at}, a.apps, nil)
				a.breakLockAfter(time.Duration(at%3) * time.Minute)

				proceed(a)
			})
		})
	}
}

//tier:full
func TestAProcessThatIsKilledWhilePodsStartIsResumedWithoutLoss(t *testing.T) {
	for name, slow := range map[string]workloadtest.Workload{
		"surge":    {Name: "legacy", Replicas: 4, Startup: 90 * time.Second},
		"eviction": {Name: "legacy", Replicas: 2, Startup: 90 * time.Second, Kind: workloadtest.StatefulSet},
	} {
		t.Run(name, func(t *testing.T) {
			killDuringDrain(t, slow, func(a *appSetup) { a.checkWhole(victim, a.wantMigrated(nil)) })
		})
	}
}

// brokenWorkloads are named for what shows that they cannot move.
var brokenWorkloads = map[string]workloadtest.Workload{
	"surge":    {Name: "legacy", Replicas: 2, Startup: 20 * time.Second, Fault: workloadtest.ImageNotFound},
	"trial":    {Name: "legacy", Replicas: 2, Startup: 20 * time.Second, Fault: workloadtest.ImageNotFound, Kind: workloadtest.StatefulSet},
	"eviction": {Name: "legacy", Replicas: 2, Startup: 20 * time.Second, Fault: workloadtest.Crash, Kind: workloadtest.StatefulSet},
}

//tier:full
func TestAProcessThatIsKilledWhileAPodCannotStartIsResumedAndStops(t *testing.T) {
	for name, broken := range brokenWorkloads {
		t.Run(name, func(t *testing.T) {
			killDuringDrain(t, broken, func(a *appSetup) {
				if broken.Fault == workloadtest.Crash {
					a.wantStopFor("CrashLoopBackOff", nil)
					return
				}

				a.checkUntouched(victim, a.wantStopFor("not found", nil))
			})
		})
	}
}

//tier:full
func TestAProcessThatIsKilledWhileAPodCannotStartIsRolledBack(t *testing.T) {
	for name, broken := range brokenWorkloads {
		t.Run(name, func(t *testing.T) {
			killDuringDrain(t, broken, func(a *appSetup) {
				_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)
				time.Sleep(time.Minute)

				a.checkLimits(progress)
				a.checkNothingIsLeft()
				if broken.Fault != workloadtest.Crash {
					a.checkUntouched(victim, progress)
				}
				if a.apps.Record(victim).LeastReady == 0 {
					a.t.Errorf("%s lost both pods\n%s", victim, progress)
				}
			})
		})
	}
}

func TestAPodThatAKilledProcessHasReleasedIsDeletedWithItsDeployment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{{Name: "web", Startup: 2 * time.Minute}}})
		fuse := &killtest.Fuse{}
		_, progress := a.passMortal(fuse, a.duringMove("web", 0, func() { fuse.DieAfter(1) }), nil)
		if len(a.apps.Released()) != 1 {
			t.Fatalf("released: %v, want one pod\n%s", a.apps.Released(), progress)
		}

		a.apps.Delete("shop/web")
		a.breakLockAfter(time.Minute)

		if len(a.apps.Pods("shop/web")) > 0 {
			t.Errorf("a pod has stayed\n%s", a.apps.History("shop/web"))
		}
		a.wantMigrated(nil)
	})
}
