package kopsexec_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// setupBusyCluster returns workers that are three quarters full, so that Cluster Autoscaler needs them all.
func setupBusyCluster(t *testing.T, workers int) *appSetup {
	return setupWithApps(t, appCluster{workers: workers, controlPlane: 1, bootTime: time.Minute, workloads: []workloadtest.Workload{
		{Name: "web", Replicas: 2 * workers, MilliCPU: 4000, Startup: 30 * time.Second},
		{Name: "db", Kind: workloadtest.StatefulSet, Replicas: workers, MilliCPU: 4000, Startup: 30 * time.Second},
	}})
}

// markedSuccessors returns the nodes that have Muster's mark.
func (s *setup) markedSuccessors() []string {
	return slices.DeleteFunc(s.kube.Nodes(), func(name string) bool {
		n := s.kube.Node(name)
		return n == nil || !drain.IsMarkedAsSuccessor(n)
	})
}

// taintedNodes returns the nodes that are marked for replacement.
func (s *setup) taintedNodes() []string {
	return slices.DeleteFunc(s.kube.Nodes(), func(name string) bool {
		n := s.kube.Node(name)
		return n == nil || !drain.IsScheduled(n)
	})
}

// checkNothingIsOver fails the test if a worker is outside its group, a group does not have its desired size, or Cluster Autoscaler
// may not remove a worker.
func (a *appSetup) checkNothingIsOver(progress *trace) {
	a.t.Helper()

	for _, g := range a.see().Cloud.Groups {
		for _, i := range g.Instances {
			n := a.kube.Node(i.ID)
			if i.Detached || n != nil && (drain.HasScaleDownAnnotation(n) || drain.IsMarkedAsSuccessor(n)) {
				a.t.Errorf("%s is detached (%t), or cannot be scaled down\n%s\n%s", i.ID, i.Detached, a.appCluster, progress)
			}
		}
		if len(g.Instances) != g.Desired {
			a.t.Errorf("%s has %d of %d instances\n%s\n%s", g.Name, len(g.Instances), g.Desired, a.appCluster, progress)
		}
	}
}

// whenPilotHasMoved returns Muster's API. It calls do once with the node of the first pod of a workload that is on a new worker, some
// time after that pod was scheduled.
func (a *appSetup) whenPilotHasMoved(api http.RoundTripper, key string, delay time.Duration, do func(node string)) http.RoundTripper {
	var node string
	var since time.Time
	var once sync.Once

	return afterEach(api, func(r *http.Request) {
		if node == "" && r.URL.Path == "/api/v1/nodes" {
			for _, p := range a.apps.Pods(key) {
				if p.Spec.NodeName != "" && !slices.Contains(a.oldWorkers, p.Spec.NodeName) {
					node, since = p.Spec.NodeName, time.Now()
				}
			}
		}
		if node != "" && time.Since(since) >= delay {
			once.Do(func() { do(node) })
		}
	})
}

// Twelve workers soak for longer than Cluster Autoscaler waits.
//
//tier:full
func TestClusterAutoscalerRemovesNoSuccessor(t *testing.T) {
	for name, ignoresAnnotation := range map[string]bool{"with the annotation": false, "without it": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupBusyCluster(t, 12)
				autoscaler := a.runAutoscaler(&fakeAutoscaler{minSize: 1, maxSize: 20, ignoresAnnotation: ignoresAnnotation})

				result, progress := a.pass(journal.Forward, nil)

				old, successors, added := autoscaler.changes()
				t.Logf("%s; removed %v and %v, added %d", result.Ended, old, successors, added)
				if hasRemoved := len(successors) > 0; hasRemoved != ignoresAnnotation {
					t.Errorf("Cluster Autoscaler has removed the successors %v\n%s", successors, progress)
				}
				if !ignoresAnnotation {
					a.checkEnded(runstate.EndedDone, result, progress)
					a.checkMoves(progress)
					a.checkNothingIsOver(progress)
				}
			})
		})
	}
}

func TestClusterAutoscalerMayAddAndRemoveOtherWorkers(t *testing.T) {
	t.Run("add", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			a := setupBusyCluster(t, 3)
			autoscaler := a.runAutoscaler(&fakeAutoscaler{minSize: 1, maxSize: 20})

			progress := a.wantMigrated(a.by(a.whenPilotHasMoved(a.apps, "shop/web", time.Minute, func(string) {
				a.apps.Add(workloadtest.Workload{Name: "sale", Replicas: 14, MilliCPU: 4000})
			})))

			if _, _, added := autoscaler.changes(); added == 0 {
				t.Errorf("Cluster Autoscaler has added no worker\n%s", progress)
			}
			a.checkWhole("shop/sale", progress)
			a.checkNothingIsOver(progress)
		})
	})

	// Only a limit leaves old workers in their group.
	t.Run("remove", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			web := workloadtest.Workload{Name: "web", Replicas: 6, Startup: 30 * time.Second}
			a := setupWithApps(t, appCluster{workers: 6, controlPlane: 1, maxAway: 1, bootTime: 2 * time.Minute, workloads: []workloadtest.Workload{web}})
			autoscaler := a.runAutoscaler(&fakeAutoscaler{minSize: 4, maxSize: 6})

			progress := a.wantMigrated(nil)

			if old, successors, _ := autoscaler.changes(); len(old) == 0 || len(successors) > 0 {
				t.Errorf("Cluster Autoscaler has removed %v and %v, want only old workers\n%s", old, successors, progress)
			}
			a.checkNothingIsOver(progress)
		})
	})
}

func TestSuccessorsStayMarkedUntilTheRunEnds(t *testing.T) {
	duringSoak := func(a *appSetup, do func()) http.RoundTripper {
		return a.whenPilotHasMoved(a.apps, "shop/web", 3*time.Minute, func(string) { do() })
	}
	pause := func(a *appSetup) {
		steer := func(r *runstate.Request) { a.steer(a.file, func(c *runstate.Control) { c.Paused = r }) }
		a.wantEnd(runstate.EndedPaused, journal.Forward, a.by(duringSoak(a, func() { steer(&runstate.Request{By: "test"}) })))
		steer(nil)
	}
	kill := func(a *appSetup) {
		fuse := &killtest.Fuse{}
		a.passMortal(fuse, duringSoak(a, func() { fuse.DieAfter(1) }), nil)
		a.breakLockAfter(time.Minute)
	}

	for name, test := range map[string]struct {
		halt      func(*appSetup)
		direction journal.Direction
		ended     string
	}{
		"a pause, and the rest":  {pause, journal.Forward, runstate.EndedDone},
		"a kill, and a rollback": {kill, journal.Back, runstate.EndedRolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupBusyCluster(t, 3)
				autoscaler := a.runAutoscaler(&fakeAutoscaler{minSize: 1, maxSize: 3})

				test.halt(a)
				a.apps.ExcuseAbsence(2 * unneededTime)
				time.Sleep(2 * unneededTime)
				if _, successors, _ := autoscaler.changes(); len(successors) > 0 || len(a.markedSuccessors()) != a.workers {
					t.Errorf("%v are marked, and Cluster Autoscaler has removed %v", a.markedSuccessors(), successors)
				}

				_, progress := a.wantEnd(test.ended, test.direction, nil)
				a.checkNothingIsOver(progress)
			})
		})
	}
}

// The abort of an upgrade has no step. That of a migration is refused while old workers are left.
func TestAnAbortUnmarksTheCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := migratedSetup(t)
		f := s.upgradeUntil(plan.StepRollWorkers)
		if marked := s.markedSuccessors(); len(marked) != 1 {
			t.Fatalf("%v are marked, want the canary", marked)
		}
		if len(s.taintedNodes()) == 0 {
			t.Fatal("no old worker is tainted")
		}

		r, progress := s.runPass(f, reconcile.Config{Direction: journal.Abort}, nil)
		if marked := s.markedSuccessors(); r.Ended != runstate.EndedAborted || len(marked) > 0 {
			t.Errorf("%s, and %v are marked\n%s", r.Ended, marked, progress)
		}
		if tainted := s.taintedNodes(); len(tainted) > 0 {
			t.Errorf("%v are still tainted\n%s", tainted, progress)
		}
	})
}

func TestASuccessorIsPatchedTwiceAndUnmarkedBeforeTheControlPlaneIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupBusyCluster(t, 3)

		patches := map[string]int{}
		api := afterEach(a.apps, func(r *http.Request) {
			if name, isNode := strings.CutPrefix(r.URL.Path, "/api/v1/nodes/"); isNode && r.Method == http.MethodPatch {
				patches[name]++
			}
		})
		_, progress := a.reconcileOnce(a.file, reconcile.Config{Gates: a.until(a.file, stepsBeforeControlPlane(a.file))}, func(c *kopsexec.Config) {
			a.connect(c)
			a.by(api)(c)
		})

		a.checkNothingIsOver(progress)
		for _, id := range running(a.group("nodes-a")) {
			if patches[id] != 2 {
				t.Errorf("%s was patched %d times\n%s", id, patches[id], progress)
			}
		}
	})
}
