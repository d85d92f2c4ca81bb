package kopsexec_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// interruptSpot makes the workers of the first group Spot Instances, and interrupts up to two of them while old workers are left.
func (a *appSetup) interruptSpot(d dice) {
	s := a.useSpot()
	s.running.Go(func() {
		for range 2 {
			if !s.pause(d.seconds(30, 420)) || !a.hasOldWorkerAt(time.Now()) {
				return
			}
			s.interrupt(s.chooseVictim(d), reclaim(d.IntN(int(reclaimKinds))))
		}
	})
}

// A moment returns Muster's API, which calls interrupt once with a worker.
type moment func(s *spotSetup, interrupt func(id string)) http.RoundTripper

// whenAllHaveJoined chooses the last worker that matches, as soon as each old worker's successor has registered.
func whenAllHaveJoined(matches func(cloud.Instance) bool) moment {
	return func(s *spotSetup, interrupt func(string)) http.RoundTripper {
		var once sync.Once

		return afterEach(s, func(*http.Request) {
			if len(s.kube.Nodes()) < s.controlPlane+2*s.workers {
				return
			}
			once.Do(func() {
				workers := slices.DeleteFunc(s.group("nodes-a").Instances, func(i cloud.Instance) bool { return !matches(i) })
				interrupt(workers[len(workers)-1].ID)
			})
		})
	}
}

func afterPilotOf(key string, delay time.Duration) moment {
	return func(s *spotSetup, interrupt func(string)) http.RoundTripper {
		return s.whenPilotHasMoved(s, key, delay, interrupt)
	}
}

// afterFirstTermination chooses the newest worker, which has its pods by then.
func afterFirstTermination(s *spotSetup, interrupt func(string)) http.RoundTripper {
	var once sync.Once

	return afterEach(s, func(*http.Request) {
		if len(s.apps.Terminations()) > 0 {
			once.Do(func() { interrupt(slices.Max(running(s.group("nodes-a")))) })
		}
	})
}

var (
	detachedWorker = whenAllHaveJoined(func(i cloud.Instance) bool { return i.Detached })
	emptySuccessor = whenAllHaveJoined(func(i cloud.Instance) bool { return !i.Detached })
	soakingPilot   = afterPilotOf(quorumKey, 2*time.Minute)
)

func setupThreeSpotWorkers(t *testing.T) *spotSetup {
	web := workloadtest.Workload{Name: "web", Replicas: 6, Startup: 20 * time.Second}
	return setupWithSpot(t, appCluster{workers: 3, controlPlane: 1, bootTime: 2 * time.Minute, workloads: []workloadtest.Workload{web}})
}

//tier:full
func TestAnInterruptionStopsNoGroupWhoseSuccessorsStartTogether(t *testing.T) {
	moments := map[string]moment{
		"a detached worker": detachedWorker, "an empty successor": emptySuccessor, "the node of a pilot": soakingPilot,
		"a successor with its pods": afterFirstTermination,
	}

	for name, when := range moments {
		for how, kind := range map[string]reclaim{" with a notice": drained, " without a notice": unhandled} {
			t.Run(name+how, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					s := setupThreeSpotWorkers(t)

					_, progress := s.run(runstate.EndedDone, reconcile.Config{}, when(s, func(id string) { s.interrupt(id, kind) }))

					if len(s.reclaimed) != 1 {
						t.Errorf("%d workers were interrupted", len(s.reclaimed))
					}
					s.checkNothingElseIsLost(progress)
					s.checkNothingIsOver(progress)
				})
			})
		}
	}
}

// Both starts together take longer than --drain-timeout.
func TestASlowPodGetsItsTimeAgainAfterAnInterruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		search := workloadtest.Workload{Name: "search", Kind: workloadtest.StatefulSet, Replicas: 2, Startup: 10 * time.Minute}
		s := setupWithSpot(t, appCluster{workers: 2, controlPlane: 1, workloads: []workloadtest.Workload{search}})

		api := s.whenPilotHasMoved(s, search.Key(), 8*time.Minute, func(id string) { s.interrupt(id, drained) })
		s.run(runstate.EndedDone, reconcile.Config{}, api)
	})
}

//tier:full
func TestASuccessorThatCannotBeReplacedLeavesAWayOnAndBack(t *testing.T) {
	for name, test := range map[string]struct {
		when      moment
		direction journal.Direction
		ended     string
	}{
		"an empty successor, and the rest":    {emptySuccessor, journal.Forward, runstate.EndedDone},
		"the node of a pilot, and the rest":   {soakingPilot, journal.Forward, runstate.EndedDone},
		"the node of a pilot, and a rollback": {soakingPilot, journal.Back, runstate.EndedRolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupThreeSpotWorkers(t)
				began := time.Now()

				result, progress := s.run(runstate.EndedStopped, reconcile.Config{}, test.when(s, func(id string) {
					s.check(s.aws.FailLaunches(t.Context(), "nodes-a", kopstest.NoSpotCapacity))
					s.interrupt(id, drained)
				}))

				t.Logf("after %s, with %v: %s", time.Since(began), running(s.group("nodes-a")), result.Why)
				if !strings.Contains(result.Why, kopstest.NoSpotCapacity) || time.Since(began) > 45*time.Minute {
					t.Errorf("after %s: %s\n%s", time.Since(began), result.Why, progress)
				}
				if left := running(s.group("nodes-a")); len(left) < s.workers {
					t.Errorf("only %v are left\n%s", left, progress)
				}
				s.checkStopIsHarmless(progress)

				s.check(s.aws.FailLaunches(t.Context(), "nodes-a", ""))
				_, progress = s.run(test.ended, reconcile.Config{Direction: test.direction}, s)
				s.checkNothingElseIsLost(progress)
				s.checkNothingIsOver(progress)
			})
		})
	}
}

func TestARollbackAttachesAnOriginalWorkerWhoseSuccessorIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupThreeSpotWorkers(t)
		canaryStep := slices.IndexFunc(s.file.Steps, func(p plan.Planned) bool { return p.ID.IsCanary() }) + 1
		s.run(runstate.EndedStopped, reconcile.Config{Gates: s.until(s.file, canaryStep)}, s)

		s.check(s.aws.FailLaunches(t.Context(), "nodes-a", kopstest.NoSpotCapacity))
		s.interrupt(slices.Max(running(s.group("nodes-a"))), unhandled)
		s.running.Wait()
		_, progress := s.run(runstate.EndedRolledBack, reconcile.Config{Direction: journal.Back}, s)

		s.check(s.aws.FailLaunches(t.Context(), "nodes-a", ""))
		s.checkNothingIsOver(progress)
		if left := running(s.group("nodes-a")); !slices.Equal(left, s.oldWorkers) {
			t.Errorf("the workers are %v, want %v\n%s", left, s.oldWorkers, progress)
		}
	})
}

// The group is enlarged for the worker's successor, and replaces the worker too before Muster sees that it has ended.
func TestAGroupWithLoadBalancersKeepsItsSizeIfItReplacesALostWorkerFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := trafficCase{workers: 2, pods: ingressPods(2), ofGroup: true}.setup(t, 1)
		s := b.useSpot()

		s.running.Go(func() {
			for s.pause(7 * time.Second) {
				if old := s.group("nodes-a").Replacing; len(old) > 0 {
					s.apps.TerminateForOthers(old[0])
					s.check(s.aws.Terminate(t.Context(), old[0]))
					return
				}
			}
		})
		_, progress := b.wantEnd(runstate.EndedDone, journal.Forward)

		b.checkNothingIsOver(progress)
		if g := b.group("nodes-a"); g.Desired != b.workers || len(g.Replacing) > 0 {
			t.Errorf("the group has the size %d, and is enlarged for %v\n%s", g.Desired, g.Replacing, progress)
		}
	})
}

// checkStopIsHarmless fails the test unless all pods run, and all nodes take pods. Old workers may still be detached.
func (s *spotSetup) checkStopIsHarmless(progress *trace) {
	s.t.Helper()

	for _, w := range s.workloads {
		s.checkWhole(w.Key(), progress)
	}
	s.checkNothingIsLeft()
}
