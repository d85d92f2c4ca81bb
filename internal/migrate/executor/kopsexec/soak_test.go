package kopsexec_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// bystanders are healthy workloads that move in different ways.
func bystanders(workers int) []workloadtest.Workload {
	return []workloadtest.Workload{
		{Name: "web", Replicas: 2 * workers, Startup: 20 * time.Second},
		{Name: "cache", Startup: 10 * time.Second},
		{Name: "db", Kind: workloadtest.StatefulSet, Replicas: 3, Startup: 30 * time.Second, ReadWriteOnce: true},
	}
}

// A lateCrash is an application that works on a new node for a while.
type lateCrash struct {
	appCluster
	kind     workloadtest.Kind
	replicas int
	after    time.Duration
	// againAndAgain means that it works for as long after each restart.
	againAndAgain bool
}

// lateCrashes returns crashes at the beginning, in the middle and at the very end of the soak.
func lateCrashes(clusters ...appCluster) (all []lateCrash) {
	for _, c := range clusters {
		soak := limit.DefaultSoak(c.workers)
		for _, after := range []time.Duration{30 * time.Second, soak / 2, soak - 5*time.Second} {
			for _, replicas := range []int{1, 2, 5} {
				for _, kind := range []workloadtest.Kind{workloadtest.Deployment, workloadtest.StatefulSet} {
					all = append(all, lateCrash{c, kind, replicas, after, false}, lateCrash{c, kind, replicas, after, true})
				}
			}
		}
	}

	return all
}

func (c lateCrash) check(t *testing.T) {
	w := workloadtest.Workload{
		Name: "legacy", Kind: c.kind, Replicas: c.replicas, Startup: 10 * time.Second,
		Fault: workloadtest.CrashLater, WorksFor: c.after, CrashesSlowly: c.againAndAgain,
	}
	c.workloads, c.bootTime = append(bystanders(c.workers), w), 2*time.Minute
	a := setupWithApps(t, c.appCluster)

	result, progress := a.pass(journal.Forward, nil)

	a.checkStopNames(map[string]string{victim: "exit code"}, result, progress)
	a.checkBackAfterCrash(w, progress)
	a.checkLimits(progress)
	a.checkNothingIsLeft()
	if least := a.apps.Record(victim).LeastReady; c.replicas > 1 && 2*least < c.replicas {
		t.Errorf("%s had only %d of %d pods\n%s\n%s", victim, least, c.replicas, a.apps.History(victim), progress)
	}
}

func TestAnApplicationThatCrashesWithinTheSoakKeepsHalfOfItsPodsOrIsPutBack(t *testing.T) {
	all := lateCrashes(appCluster{workers: 1}, appCluster{workers: 3}, appCluster{workers: 3, maxAway: 1})
	all = append(all, lateCrashes(largeSoaks...)...)

	for n := 0; n < len(all); n += lateCrashStride {
		c := all[n]
		t.Run(fmt.Sprintf("%d workers, --max-away %d, %s of %d, after %s, again %t", c.workers, c.maxAway, c.kind, c.replicas, c.after, c.againAndAgain), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, c.check)
		})
	}
}

// checkStopsThenMigrates follows the advice of a stop for a workload that fails on new nodes: it fixes the workload, and continues.
func checkStopsThenMigrates(t *testing.T, w workloadtest.Workload, reason string) {
	a := setupWithApps(t, appCluster{workers: 3, workloads: append(bystanders(3), w)})

	result, progress := a.pass(journal.Forward, nil)

	a.checkStopNames(map[string]string{victim: reason}, result, progress)
	a.checkNothingIsLeft()
	for _, p := range a.apps.Pods(victim) {
		if !slices.Contains(a.oldWorkers, p.Spec.NodeName) {
			t.Errorf("pod %s is still on %q\n%s\n%s", p.Name, p.Spec.NodeName, a.apps.History(victim), progress)
		}
	}
	if least := a.apps.Record(victim).LeastReady; least == 0 {
		t.Errorf("%s was down\n%s\n%s", victim, a.apps.History(victim), progress)
	}

	a.apps.SetFault(victim, "")
	a.wantMigrated(nil)
}

func TestAnApplicationThatHangsOnNewNodesIsPutBackAndMovesOnceItIsFixed(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		w := workloadtest.Workload{Name: "legacy", Kind: kind, Replicas: 4, Fault: workloadtest.HangLater, WorksFor: 2 * time.Minute}
		checkStopsThenMigrates(t, w, "has stopped being ready")
	})
}

// The run that continues shows that its usual crashes stop nothing.
func TestAnApplicationThatAlsoCrashesOnOldNodesIsPutBackIfItDoesFarWorse(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind workloadtest.Kind) {
		w := workloadtest.Workload{
			Name: "legacy", Kind: kind, Replicas: 4, CrashesEvery: 25 * time.Minute,
			Fault: workloadtest.CrashLater, WorksFor: time.Minute, CrashesSlowly: true,
		}
		checkStopsThenMigrates(t, w, "exit code")
	})
}

// duringSoak returns the workloads' API. It calls do once, some time after the first old worker has been cordoned.
func (a *appSetup) duringSoak(delay time.Duration, do func()) http.RoundTripper {
	var began time.Time
	var once sync.Once
	isCordoned := func(name string) bool { n := a.kube.Node(name); return n != nil && n.Spec.Unschedulable }

	return afterEach(a.apps, func(r *http.Request) {
		if began.IsZero() && r.Method == http.MethodPatch && slices.ContainsFunc(a.oldWorkers, isCordoned) {
			began = time.Now()
		}
		if !began.IsZero() && time.Since(began) >= delay {
			once.Do(do)
		}
	})
}

// soakInterruptions are the ways in which a run ends during the soak.
var soakInterruptions = map[string]func(*appSetup, time.Duration){
	"a pause": func(a *appSetup, delay time.Duration) {
		api := a.duringSoak(delay, func() { a.steer(a.file, func(c *runstate.Control) { c.Paused = &runstate.Request{By: "test"} }) })
		a.wantEnd(runstate.EndedPaused, journal.Forward, a.by(api))
		a.checkNothingIsLeft()
		a.steer(a.file, func(c *runstate.Control) { c.Paused = nil })
	},
	"Ctrl-C": func(a *appSetup, delay time.Duration) {
		ctx, interrupt := context.WithCancel(a.t.Context())
		defer interrupt()

		a.release(a.file)
		progress := &trace{t: a.t}
		executor := a.executor(a.file, func(c *kopsexec.Config) { useDefaults(c); a.by(a.duringSoak(delay, interrupt))(c) })
		result, _ := reconcile.Run(ctx, reconcile.Config{Plan: a.file, Store: a.store, Owner: "test", Progress: progress, Executor: executor})
		a.checkEnded(runstate.EndedInterrupted, result, progress)
		a.checkNothingIsLeft()
	},
	"a kill": func(a *appSetup, delay time.Duration) {
		fuse := &killtest.Fuse{}
		a.passMortal(fuse, a.duringSoak(delay, func() { fuse.DieAfter(1) }), nil)
		a.breakLockAfter(30 * time.Second)
	},
}

func (a *appSetup) countLaunches() int {
	state, err := a.aws.Read(a.t.Context())
	if err != nil {
		a.t.Fatal(err)
	}

	return state.Launched
}

// rollBackWithoutLaunches fails the test unless a rollback brings all pods back to the workers from before the migration.
func (a *appSetup) rollBackWithoutLaunches() {
	a.t.Helper()
	launched, began := a.countLaunches(), time.Now()

	_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)

	if more := a.countLaunches() - launched; more > 0 {
		a.t.Errorf("the rollback has launched %d instances\n%s", more, progress)
	}
	for _, w := range a.workloads {
		a.checkWhole(w.Key(), progress)
		for _, p := range a.apps.Pods(w.Key()) {
			if !slices.Contains(a.oldWorkers, p.Spec.NodeName) {
				a.t.Errorf("pod %s is on %q after %s\n%s", p.Name, p.Spec.NodeName, time.Since(began), progress)
			}
		}
	}
	a.checkLimits(progress)
	a.checkNothingIsLeft()
	a.checkNoInstanceIsLeftOver()
}

//tier:full
func TestARunThatEndsDuringTheSoakGoesOnOrBack(t *testing.T) {
	ways := map[string]func(*appSetup){"on": func(a *appSetup) { a.wantMigrated(nil) }, "back": (*appSetup).rollBackWithoutLaunches}

	for how, interrupt := range soakInterruptions {
		for way, proceed := range ways {
			t.Run(how+", "+way, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					a := setupWithApps(t, appCluster{workers: 4, zones: 2, workloads: bystanders(4)})
					interrupt(a, 2*time.Minute)
					if ended := a.apps.Terminations(); len(ended) > 0 {
						t.Fatalf("%s was terminated during the soak", ended[0].Node)
					}

					proceed(a)
				})
			})
		}
	}
}

// timeToFirstTermination migrates, and returns the time from the first pod's move until an old worker ends.
func (a *appSetup) timeToFirstTermination(api http.RoundTripper) time.Duration {
	var moved time.Time
	a.wantMigrated(a.by(afterEach(api, func(r *http.Request) {
		if moved.IsZero() && changesPod(r, "") {
			moved = time.Now()
		}
	})))

	return a.apps.Terminations()[0].At.Sub(moved)
}

func TestTheOldWorkersStayForTheSoakUnlessTheOperatorEndsIt(t *testing.T) {
	const soak = 30 * time.Minute
	setup := func(t *testing.T) *appSetup {
		a := setupWithApps(t, appCluster{workers: 3, workloads: bystanders(3)})
		a.file = a.planFor(plan.Options{Soak: new(soak)})
		return a
	}

	synctest.Test(t, func(t *testing.T) {
		a := setup(t)
		if took := a.timeToFirstTermination(a.apps); took < soak || took > soak+5*time.Minute {
			t.Errorf("the first old worker has ended after %s, with a soak of %s", took, soak)
		}
	})

	synctest.Test(t, func(t *testing.T) {
		a := setup(t)
		api := a.duringSoak(3*time.Minute, func() { a.steer(a.file, func(c *runstate.Control) { c.Soak = &runstate.SoakRequest{} }) })
		if took := a.timeToFirstTermination(api); took > 8*time.Minute {
			t.Errorf("the first old worker has ended after %s, although the soak was ended after 3 minutes", took)
		}
	})
}

// pointsOfWorkersRoll returns the number of points up to the first launch, and up to the last old worker's termination.
func (a *appSetup) pointsOfWorkersRoll() (first, last int) {
	fuse := &killtest.Fuse{}
	var mu sync.Mutex

	a.passMortal(fuse, a.apps, spyOn(func(call, id string) {
		mu.Lock()
		defer mu.Unlock()

		if slices.Contains(a.oldWorkers, id) {
			first, last = cmp.Or(first, fuse.Passed()), fuse.Passed()
		}
	}))

	return first, last
}

func TestAProcessThatIsKilledAnywhereInTheWorkersRollGoesOnOrBack(t *testing.T) {
	c := appCluster{workers: 3, zones: 2, bootTime: time.Minute, workloads: bystanders(2)}

	var first, last int
	synctest.Test(t, func(t *testing.T) { first, last = setupWithApps(t, c).pointsOfWorkersRoll() })
	if first == 0 || last <= first {
		t.Fatalf("the roll lasts from point %d to %d", first, last)
	}

	for n, at := 0, first; at <= last; n, at = n+1, at+rollKillStride {
		t.Run(fmt.Sprint("point ", at-first), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupWithApps(t, c)
				a.passMortal(&killtest.Fuse{At: at}, a.apps, nil)
				a.breakLockAfter(time.Duration(at%3) * time.Minute)

				ended, direction := runstate.EndedDone, journal.Forward
				if n%2 == 1 {
					ended, direction = runstate.EndedRolledBack, journal.Back
				}
				_, progress := a.wantEnd(ended, direction, nil)

				a.checkLimits(progress)
				a.checkNothingIsLeft()
				a.checkNoInstanceIsLeftOver()
				for _, w := range a.workloads {
					a.checkWhole(w.Key(), progress)
				}
			})
		})
	}
}

func TestARollbackLeavesNoWorkerOutsideAGroupThatHasShrunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workers: 3, workloads: bystanders(3)})
		soakInterruptions["a pause"](a, 2*time.Minute)

		// As an autoscaler does, which the fake AWS has no call for.
		a.changeAWS(a.aws, func(state *kopstest.FakeState) {
			state.Instances, state.Groups[1].Size = state.Instances[:len(state.Instances)-1], 2
		})
		time.Sleep(5 * time.Minute)

		_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)
		if workers := a.group("nodes-a").Living(); len(workers) != 2 || workers[0].Detached || workers[1].Detached {
			t.Errorf("the group of 2 has %+v\n%s", workers, progress)
		}
		a.checkNothingIsLeft()
	})
}
