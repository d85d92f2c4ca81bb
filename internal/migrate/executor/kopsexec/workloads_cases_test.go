package kopsexec_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// transportFunc is a function as an [http.RoundTripper].
type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// karpenterWithApps returns a cluster with two nodes of Karpenter, which alone run a workload, and what connects an executor to it.
func karpenterWithApps(t *testing.T, w workloadtest.Workload) (*fakeKarpenter, *appSetup, func(*kopsexec.Config)) {
	w.NodeSelector = map[string]string{groupLabel: burst}
	k := karpenterSetup(t, 2)
	a := addApps(k.setup, appCluster{workloads: []workloadtest.Workload{w}})

	api := transportFunc(func(r *http.Request) (*http.Response, error) {
		if !strings.HasPrefix(r.URL.Path, "/apis/karpenter.") {
			return a.apps.RoundTrip(r)
		}

		if r.Method == http.MethodDelete {
			k.mu.Lock()
			claim := decodeAs[karpenter.NodeClaim](k.objects[r.URL.Path])
			k.mu.Unlock()
			a.apps.Terminate(claim.Instance())
		}

		return k.RoundTrip(r)
	})

	return k, a, func(c *kopsexec.Config) { c.Kube = kubetest.ClientBy(t, "", api) }
}

func TestANodeClaimIsDeletedOnlyWhenItsPodsAreBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, a, connect := karpenterWithApps(t, workloadtest.Workload{Name: "web", Replicas: 4, Startup: 2 * time.Minute})

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, connect)

		a.checkNoLoss(progress, "")
		a.checkWhole("shop/web", progress)
		k.wantSettled(2)
	})
}

func TestAWorkloadThatCannotStartOnKarpentersNewNodesIsPutBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, a, connect := karpenterWithApps(t, workloadtest.Workload{Name: "legacy", Replicas: 2, Fault: workloadtest.ImageNotFound})

		a.wantStopFor("not found", connect)

		a.apps.SetFault(victim, "")
		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, connect)

		a.checkNoLoss(progress, "")
		k.wantSettled(2)
		if len(k.violations) > 0 {
			t.Error(k.violations)
		}
	})
}

// gceWithApps returns a cluster on GCE with two workers. There a new node comes only after the termination.
func gceWithApps(t *testing.T, c appCluster) (*appSetup, func(*kopsexec.Config)) {
	s := setupOn(t, gossipOn(t, cluster.GCE, "1"), "1.35.2")
	c.noSurge = true
	a := addApps(s.setup, c)

	s.deleting = func() bool {
		for _, name := range s.kube.Nodes() {
			if s.kube.Node(name).Spec.Unschedulable {
				a.apps.Terminate(name)
			}
		}

		return true
	}

	began := time.Now()

	return a, func(c *kopsexec.Config) { c.Began = began }
}

func TestOutsideAWSAPodWithoutANodeWaitsForTheReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, connect := gceWithApps(t, appCluster{workloads: []workloadtest.Workload{
			{Name: "ingress", Replicas: 2, OnePerNode: true, Startup: 4 * time.Minute},
			{Name: "web", Replicas: 3, Startup: 2 * time.Minute},
		}})

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, connect)

		a.checkNoLoss(progress, "")
		least := a.apps.Record("shop/ingress").LeastReady
		if least != 1 {
			t.Errorf("ingress had only %d ready pods, want 1\n%s", least, progress)
		}
	})
}

func TestOutsideAWSAPodThatFailsOnTheReplacementSavesTheNextNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		legacy := workloadtest.Workload{Name: "legacy", Replicas: 2, OnePerNode: true, Fault: workloadtest.ImageNotFound}
		a, connect := gceWithApps(t, appCluster{workloads: []workloadtest.Workload{legacy}})

		// A second process must not take the loss for how things have always been.
		for range 2 {
			result, progress := a.wantEnd(runstate.EndedStopped, journal.Forward, connect)

			least := a.apps.Record(victim).LeastReady
			if least != 1 || !strings.Contains(result.Why, victim) || !strings.Contains(result.Why, "not found") {
				t.Fatalf("%d pods were left, want 1; stopped for %s\n%s", least, result.Why, progress)
			}
			a.checkNodesAreOpen()
		}
	})
}

func TestARollbackReportsAWorkloadThatCannotStartAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{{Name: "legacy", Replicas: 2}}})
		a.reconcileOnce(a.file, reconcile.Config{Gates: a.until(a.file, numberOf(a.file, plan.StepRollWorkers))}, a.connect)
		a.apps.SetFault(victim, workloadtest.ImageNotFound)

		_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)

		reported := false
		for line := range strings.Lines(progress.String()) {
			reported = reported || strings.Contains(line, victim) && strings.Contains(line, "not found")
		}
		if !reported || a.apps.Record(victim).Ready > 0 {
			t.Errorf("want a line with the workload and its reason; it has %+v\n%s", a.apps.Record(victim), progress)
		}
		a.checkNodesAreOpen()
	})
}

// The pod that never had a node takes the surge's new one, so the workload briefly has more pods than the cluster can keep.
func TestAPodThatWasPendingBeforeStopsNoMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workers: 3, workloads: []workloadtest.Workload{{Name: "ingress", Replicas: 4, OnePerNode: true}}})

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, nil)

		record := a.apps.Record("shop/ingress")
		if record.LeastReady < 2 || record.Ready != 3 {
			t.Errorf("%+v\n%s", record, progress)
		}
	})
}

// A rollout removes the pods that are not ready first, and so the successor of the canary.
func TestARolloutThatBeginsDuringADrainIsAwaitedForALimitedTime(t *testing.T) {
	for name, fault := range map[string]workloadtest.Fault{"it succeeds": "", "its pods are never ready": workloadtest.NeverReady} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				web := workloadtest.Workload{Name: "web", Replicas: 2, MaxUnavailable: 1, Startup: 3 * time.Minute, Fault: fault}
				a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{web}})

				var rollout sync.Once
				api := transportFunc(func(r *http.Request) (*http.Response, error) {
					if a.apps.Record(web.Key()).Evictions > 0 {
						rollout.Do(func() { a.apps.Rollout(web.Key()) })
					}

					return a.apps.RoundTrip(r)
				})
				result, progress := a.pass(journal.Forward, func(c *kopsexec.Config) { c.Kube = kubetest.ClientBy(t, "", api) })

				// If no pod works on a new node, the second eviction shows that, and stops the run.
				if fault != "" {
					if result.Ended != runstate.EndedStopped || a.apps.Record(web.Key()).Evictions != 2 {
						t.Errorf("%+v\n%s\n%s", result, a.apps.History(web.Key()), progress)
					}
					return
				}

				a.checkNoLoss(progress, "")
				if result.Ended != runstate.EndedDone || a.apps.Record(web.Key()).LeastReady == 0 {
					t.Errorf("%+v\n%s\n%s", result, a.apps.History(web.Key()), progress)
				}
			})
		})
	}
}

// runMortal runs the migration in a process that a fuse may kill. Each list of pods is a point too, so that it can die while it only
// waits. It returns the number of points before the first eviction of a workload's pod, and before the first termination.
func (a *appSetup) runMortal(fuse *killtest.Fuse) (beforeEviction, beforeTermination int) {
	ctx, die := context.WithCancel(a.t.Context())
	defer die()
	fuse.Kill = die

	var evictedAt, terminatedAt atomic.Int64
	api := transportFunc(func(r *http.Request) (*http.Response, error) {
		if strings.Contains(r.URL.Path, "/shop/") && strings.HasSuffix(r.URL.Path, "/eviction") {
			evictedAt.CompareAndSwap(0, int64(fuse.Passed()))
		}
		if strings.HasSuffix(r.URL.Path, "/pods") {
			_ = fuse.Point() // killableAPI refuses the request of a dead process
		}

		return killableAPI{a.apps, fuse}.RoundTrip(r)
	})

	executor := a.executor(a.file, func(c *kopsexec.Config) {
		a.killable(fuse)(c)
		useDefaults(c)
		c.Kube = kubetest.ClientBy(a.t, "", api)
		spyOn(func(call, _ string) {
			if call == "terminate" {
				terminatedAt.CompareAndSwap(0, int64(fuse.Passed()))
			}
		})(c)
	})

	a.release(a.file)
	reconcile.Run(ctx, reconcile.Config{Plan: a.file, Store: killtest.Store{Store: a.store, Fuse: fuse}, Executor: executor, Owner: "test", Progress: &trace{t: a.t}})

	terminatedAt.CompareAndSwap(0, int64(fuse.Passed()))

	return int(evictedAt.Load()), int(terminatedAt.Load())
}

// killDuringDrain kills a migration at the points from its first eviction until that node's termination or the stop, each in a run
// of its own, and then calls proceed.
func killDuringDrain(t *testing.T, w workloadtest.Workload, proceed func(*appSetup)) {
	c := appCluster{workloads: []workloadtest.Workload{w}}

	var first, last int
	synctest.Test(t, func(t *testing.T) { first, last = setupWithApps(t, c).runMortal(&killtest.Fuse{}) })
	if first == 0 || last <= first {
		t.Fatalf("the drain lasts from point %d to %d", first, last)
	}

	for at := first + 2; at <= last; at += workloadKillStride {
		t.Run(fmt.Sprint("point ", at-first), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupWithApps(t, c)
				a.runMortal(&killtest.Fuse{At: at})

				time.Sleep(time.Duration(at%3) * time.Minute)
				_, err := lock.Break(t.Context(), a.store, runstate.LockKey(a.name))
				if err != nil {
					t.Fatal(err)
				}

				proceed(a)
			})
		})
	}
}

var (
	slowWorkload   = workloadtest.Workload{Name: "legacy", Replicas: 4, Startup: 90 * time.Second}
	brokenWorkload = workloadtest.Workload{Name: "legacy", Replicas: 2, Startup: 20 * time.Second, Fault: workloadtest.ImageNotFound}
)

func TestAProcessThatIsKilledWhilePodsStartIsResumedWithoutLoss(t *testing.T) {
	killDuringDrain(t, slowWorkload, func(a *appSetup) {
		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, nil)

		a.checkNoLoss(progress, "")
		a.checkWhole(victim, progress)
		a.checkNodesAreOpen()
	})
}

func TestAProcessThatIsKilledBeforeAPodIsPutBackIsResumedAndStops(t *testing.T) {
	killDuringDrain(t, brokenWorkload, func(a *appSetup) { a.wantStopFor("not found", nil) })
}

func TestAProcessThatIsKilledBeforeAPodIsPutBackIsRolledBack(t *testing.T) {
	killDuringDrain(t, brokenWorkload, func(a *appSetup) {
		_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)
		time.Sleep(time.Minute)

		a.checkNodesAreOpen()
		least := a.apps.Record(victim).LeastReady
		if least == 0 {
			a.t.Errorf("%s lost both pods\n%s", victim, progress)
		}
	})
}
