package kopsexec_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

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

	return k, a, a.by(api)
}

func TestANodeClaimIsDeletedOnlyWhenItsPodsAreBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, a, connect := karpenterWithApps(t, workloadtest.Workload{Name: "web", Replicas: 4, Startup: 2 * time.Minute})

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, connect)

		a.checkMoves(progress)
		a.checkWhole("shop/web", progress)
		k.wantSettled(2)
	})
}

func TestAWorkloadThatCannotStartOnKarpentersNewNodesKeepsItsPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, a, connect := karpenterWithApps(t, workloadtest.Workload{Name: "legacy", Replicas: 2, Fault: workloadtest.ImageNotFound})

		a.checkUntouched(victim, a.wantStopFor("not found", connect))

		a.apps.SetFault(victim, "")
		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, connect)

		a.checkMoves(progress)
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

//tier:full
func TestOutsideAWSAPodWithoutANodeWaitsForTheReplacement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, connect := gceWithApps(t, appCluster{workloads: []workloadtest.Workload{
			{Name: "ingress", Replicas: 2, OnePerNode: true, Startup: 4 * time.Minute},
			{Name: "web", Replicas: 3, Startup: 2 * time.Minute},
		}})

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, connect)

		a.checkMoves(progress)
		least := a.apps.Record("shop/ingress").LeastReady
		if least != 1 {
			t.Errorf("ingress had only %d ready pods, want 1\n%s", least, progress)
		}
	})
}

func TestOutsideAWSALostImageShowsBeforeThereIsANewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		legacy := workloadtest.Workload{Name: "legacy", Replicas: 2, OnePerNode: true, Fault: workloadtest.ImageNotFound}
		a, connect := gceWithApps(t, appCluster{workloads: []workloadtest.Workload{legacy}})

		a.checkUntouched(victim, a.wantStopFor("not found", connect))
	})
}

func TestOutsideAWSAPodThatFailsOnTheReplacementSavesTheNextNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		legacy := workloadtest.Workload{Name: "legacy", Replicas: 2, OnePerNode: true, Fault: workloadtest.Crash}
		a, connect := gceWithApps(t, appCluster{workloads: []workloadtest.Workload{legacy}})

		// A second process must not take the loss for how things have always been.
		for range 2 {
			result, progress := a.pass(journal.Forward, connect)

			a.checkStopNames(map[string]string{victim: "CrashLoopBackOff"}, result, progress)
			least := a.apps.Record(victim).LeastReady
			if least != 1 {
				t.Fatalf("%d pods were left, want 1\n%s", least, progress)
			}
			a.checkLimits(progress)
			a.checkNothingIsLeft()
		}
	})
}

// The pod that never had a node takes the surge's new one, so the workload briefly has more pods than the cluster can keep.
func TestAPodThatWasPendingBeforeStopsNoMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workers: 3, workloads: []workloadtest.Workload{{Name: "ingress", Replicas: 4, OnePerNode: true}}})

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, nil)

		a.checkLimits(progress)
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
				result, progress := a.pass(journal.Forward, a.by(api))

				// The rollout's own pod is never ready, so the Deployment can spare no second one.
				if fault != "" {
					a.checkLimits(progress)
					if result.Ended != runstate.EndedStopped || a.apps.Record(web.Key()).Evictions != 1 {
						t.Errorf("%+v\n%s\n%s", result, a.apps.History(web.Key()), progress)
					}
					return
				}

				a.checkMoves(progress)
				if result.Ended != runstate.EndedDone || a.apps.Record(web.Key()).LeastReady == 0 {
					t.Errorf("%+v\n%s\n%s", result, a.apps.History(web.Key()), progress)
				}
			})
		})
	}
}
