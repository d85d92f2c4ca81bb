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
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// chooseVictim returns a worker. It prefers those that a run is busy with.
func (s *spotSetup) chooseVictim(d dice) string {
	workers := s.group("nodes-a").Instances
	if len(workers) == 0 {
		return ""
	}

	preferences := []func(cloud.Instance) bool{
		func(i cloud.Instance) bool { return i.ID == workers[len(workers)-1].ID },
		func(i cloud.Instance) bool { return i.Detached },
		func(i cloud.Instance) bool {
			n := s.kube.Node(i.ID)
			return n != nil && drain.IsDraining(n)
		},
		func(cloud.Instance) bool { return false },
	}
	if at := slices.IndexFunc(workers, preferences[d.IntN(len(preferences))]); at >= 0 {
		return workers[at].ID
	}

	return workers[d.IntN(len(workers))].ID
}

// interruptAtRandom interrupts some workers, one every few minutes.
func (s *spotSetup) interruptAtRandom(d dice, workers int) {
	s.running.Go(func() {
		for range workers {
			if !s.pause(d.seconds(0, 420)) {
				return
			}
			s.interrupt(s.chooseVictim(d), reclaim(d.IntN(int(reclaimKinds))))
		}
	})
}

// Each seed replaces the workers, and stops where a run waits for approval. Then it goes on or rolls back.
//
//tier:full
func TestSpotInterruptionsStopNothing(t *testing.T) {
	forEachSeed(t, spotSeeds, func(t *testing.T, seed int) {
		d := newDice(5000 + seed)
		c := appCluster{seed: uint64(seed), workers: d.between(1, 5), maxAway: d.IntN(4), bootTime: d.seconds(30, 200), noSurge: seed%8 == 5}
		c.controlPlane, c.releasedRole = 1+2*d.IntN(2), seed%8 == 6
		c.workloads = []workloadtest.Workload{
			d.withBudget(d.workload(workloadtest.Deployment, "web", d.between(2, 6))),
			d.withBudget(d.workload(workloadtest.Custom, "postgres", d.between(1, 3))),
			{Kind: workloadtest.DaemonSet, Name: "logs", Startup: d.seconds(0, 30)},
		}
		if c.noSurge {
			c.workers++ // a budget needs another node
		}
		s := setupWithSpot(t, c)

		s.interruptAtRandom(newDice(6000+seed), 3)
		result, progress := s.run(runstate.EndedStopped, reconcile.Config{Gates: s.until(s.file, stepsBeforeControlPlane(s.file))}, s)
		if !strings.Contains(result.Why, "the test stops here") {
			s.checkEnded(runstate.EndedDone, result, progress)
		}

		s.interrupt(s.chooseVictim(d), reclaim(d.IntN(int(reclaimKinds))))
		time.Sleep(d.seconds(0, 240))

		s.interruptAtRandom(newDice(7000+seed), 2)
		if seed%2 == 0 {
			_, progress = s.run(runstate.EndedDone, reconcile.Config{}, s)
		} else {
			_, progress = s.run(runstate.EndedRolledBack, reconcile.Config{Direction: journal.Back}, s)
		}

		s.checkNothingElseIsLost(progress)
	})
}

// The only worker ends without a notice as soon as it has a pod of Muster's.
func TestTheWorkerWithAProbePodIsInterrupted(t *testing.T) {
	for _, prefix := range []string{"muster-prove-", "muster-traffic-i-"} {
		t.Run(prefix, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupWithSpot(t, appCluster{workers: 1, controlPlane: 1, bootTime: 3 * time.Minute})

				api := afterEach(s, func(*http.Request) {
					if pods := s.kube.Pods(prefix); len(pods) > 0 && len(s.reclaimed) == 0 {
						s.interrupt(pods[0].Spec.NodeName, unhandled)
					}
				})
				_, progress := s.run(runstate.EndedDone, reconcile.Config{}, api)

				if len(s.reclaimed) != 1 {
					t.Errorf("%d workers were interrupted", len(s.reclaimed))
				}
				s.checkNothingElseIsLost(progress)
			})
		})
	}
}

// duringFirstDrain returns Muster's API. It calls do once with the newest worker, when the drain of another has begun.
func (s *spotSetup) duringFirstDrain(do func(canary string)) http.RoundTripper {
	var once sync.Once

	return afterEach(s, func(r *http.Request) {
		name, isNode := strings.CutPrefix(r.URL.Path, "/api/v1/nodes/")
		if n := s.kube.Node(name); isNode && n != nil && drain.IsDraining(n) {
			once.Do(func() { do(slices.Max(running(s.group("nodes-a")))) })
		}
	})
}

func TestThePodsStayOnTheOldWorkerWhileTheCanaryIsReplaced(t *testing.T) {
	for name, kind := range map[string]reclaim{"with a notice": drained, "without a notice": unhandled} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupWithSpot(t, appCluster{workers: 1, controlPlane: 1, bootTime: 3 * time.Minute})

				_, progress := s.run(runstate.EndedDone, reconcile.Config{}, s.duringFirstDrain(func(canary string) { s.interrupt(canary, kind) }))

				s.checkUntouched(soloKey, progress)
				s.checkNothingElseIsLost(progress)
			})
		})
	}
}

// The group is enlarged for its replacement, since the load balancer has no other target.
func TestTheOnlyTargetOfAGroupIsInterruptedDuringItsReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := onlyWorkerOfGroup.setup(t, 1)
		s := &spotSetup{appSetup: b.appSetup, reclaimed: map[string]bool{}}

		s.running.Go(func() {
			for s.pause(10 * time.Second) {
				if old := s.group("nodes-a").Replacing; len(old) > 0 {
					s.interrupt(old[0], unhandled)
					return
				}
			}
		})
		t.Cleanup(s.running.Wait)
		_, progress := b.wantEnd(runstate.EndedDone, journal.Forward)

		if workers := running(b.group("nodes-a")); len(workers) != 1 || len(s.reclaimed) != 1 {
			t.Errorf("the workers are %v, after the interruption of %v\n%s", workers, s.reclaimed, progress)
		}
	})
}

func TestAGroupWithoutSpotCapacityStopsWithItsOldWorkersServing(t *testing.T) {
	for name, duringDrain := range map[string]bool{"from the start": false, "after a successor's interruption": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupWithSpot(t, appCluster{workers: 2, controlPlane: 1, bootTime: time.Minute})
				old, began := running(s.group("nodes-a")), time.Now()

				exhaust := func() { s.check(s.aws.FailLaunches(t.Context(), "nodes-a", kopstest.NoSpotCapacity)) }
				if !duringDrain {
					exhaust()
				}
				result, progress := s.run(runstate.EndedStopped, reconcile.Config{}, s.duringFirstDrain(func(canary string) {
					exhaust()
					s.interrupt(canary, drained)
				}))

				if !strings.Contains(result.Why, kopstest.NoSpotCapacity) || time.Since(began) > 30*time.Minute {
					t.Errorf("after %s: %s\n%s", time.Since(began), result.Why, progress)
				}
				if left := running(s.group("nodes-a")); len(left) < len(old) || !slices.Equal(left[:len(old)], old) {
					t.Errorf("the workers are %v, and were %v", left, old)
				}
				s.checkUntouched(soloKey, progress)
				s.checkStopIsHarmless(progress)

				s.check(s.aws.FailLaunches(t.Context(), "nodes-a", ""))
				_, progress = s.run(runstate.EndedDone, reconcile.Config{}, s)
				s.checkNothingElseIsLost(progress)
			})
		})
	}
}
