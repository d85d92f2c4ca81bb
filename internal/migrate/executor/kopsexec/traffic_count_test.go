package kopsexec_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// countedCases returns a cluster of some size behind each kind of load balancer.
func countedCases(workers int) []trafficCase {
	pods := ingressPods(max(3, workers/2))

	cases := []trafficCase{
		{name: "Cluster", pods: pods},
		{name: "Local", pods: pods, local: true},
		{name: "the group's", pods: pods, ofGroup: true},
		{name: "the group's with Local", pods: pods, ofGroup: true, local: true},
	}
	for n := range cases {
		cases[n].name, cases[n].workers = fmt.Sprint(workers, " workers, ", cases[n].name), workers
	}

	return cases
}

// checkCount is [balancedSetup.checkGap], and also fails the test if the load balancer has ever had fewer healthy targets than at first.
func (b *balancedSetup) checkCount(progress *trace) {
	b.t.Helper()
	b.checkGap(0, progress)

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fewest < b.had {
		b.t.Errorf("at %s, the load balancer had %d of its %d healthy targets\n%s", b.fewestAt.UTC().Format(time.TimeOnly), b.fewest, b.had, progress)
	}
}

// checkEnd checks the count after the last pass, and that no worker is left over.
func (b *balancedSetup) checkEnd(progress *trace) {
	b.t.Helper()
	b.checkCount(progress)

	if workers := running(b.group("nodes-a")); len(workers) != b.workers {
		b.t.Errorf("the workers are %v; want %d\n%s", workers, b.workers, progress)
	}
}

func (b *balancedSetup) isDraining() bool {
	return slices.ContainsFunc(b.oldWorkers, func(name string) bool {
		n := b.kube.Node(name)
		return n != nil && n.Spec.Unschedulable
	})
}

func (b *balancedSetup) launches() int {
	state, err := b.aws.Read(b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}

	return state.Launched
}

func TestALoadBalancerKeepsItsNumberOfTargets(t *testing.T) {
	cases := slices.Concat(countedCases(3), countedCases(trafficWorkers), []trafficCase{
		{name: "a DaemonSet", workers: 3, pods: ingressOnEachNode, local: true},
		{name: "a DaemonSet behind the group's", workers: 3, pods: ingressOnEachNode, ofGroup: true, local: true},
		{name: "one away, Cluster", workers: 3, maxAway: 1, pods: ingressPods(2)},
		{name: "two away, the group's with Local", workers: 4, maxAway: 2, pods: ingressPods(2), ofGroup: true, local: true},
		{name: "unasked, Cluster", workers: 3, pods: ingressPods(2), denied: true},
		{name: "unasked, Local", workers: 3, pods: ingressPods(3), local: true, denied: true},
	})

	for _, c := range sampleOf(cases) {
		inBubble(t, c.name, func(t *testing.T) {
			b, began := c.setup(t, 1), time.Now()

			_, progress := b.wantEnd(runstate.EndedDone, journal.Forward)

			b.checkEnd(progress)
			if most := int(time.Since(began) / (10 * time.Second)); b.reads > most {
				t.Errorf("the targets were read %d times; want at most %d", b.reads, most)
			}
		})
	}
}

//tier:full
func TestARollbackDuringTheSoakKeepsTheNumberOfTargetsAndLaunchesNothing(t *testing.T) {
	for _, c := range sampleOf(slices.Concat(countedCases(3), countedCases(trafficWorkers))) {
		inBubble(t, c.name, func(t *testing.T) {
			b := c.setup(t, 1)
			b.killWhen(b.isDraining, 20*time.Second)
			before := b.launches()

			_, progress := b.wantEnd(runstate.EndedRolledBack, journal.Back)

			b.checkEnd(progress)
			if launched := b.launches() - before; launched > 0 {
				t.Errorf("the rollback has launched %d instances\n%s", launched, progress)
			}
		})
	}
}

//tier:full
func TestALoadBalancerKeepsItsNumberOfTargetsAfterAKill(t *testing.T) {
	ends := map[journal.Direction]string{journal.Forward: runstate.EndedDone, journal.Back: runstate.EndedRolledBack}

	for _, c := range sampleOf(countedCases(3)) {
		for direction, ended := range ends {
			for after := 20 * time.Second; after <= 9*time.Minute; after += trafficKillStride {
				inBubble(t, fmt.Sprint(c.name, "/", direction, "/after ", after), func(t *testing.T) {
					b := c.setup(t, 1)
					b.killAfter(after)

					_, progress := b.wantEnd(ended, direction)
					b.checkEnd(progress)
				})
			}
		}
	}
}

// An update by kOps would give an enlarged group its size by terminating a node.
//
//tier:full
func TestAPausedRunLeavesAGroupItsSizeAndAllItsTargets(t *testing.T) {
	moments := map[string]func(*balancedSetup) bool{
		"while the canary boots": func(b *balancedSetup) bool { return len(b.group("nodes-a").Replacing) > 0 },
		"while the others boot":  func(b *balancedSetup) bool { return len(b.group("nodes-a").Replacing) > 1 },
		"during the soak":        (*balancedSetup).isDraining,
	}

	for _, c := range sampleOf(countedCases(3)[2:]) {
		for moment, hasCome := range moments {
			inBubble(t, c.name+"/"+moment, func(t *testing.T) {
				b := c.setup(t, 1)
				go func() {
					for t.Context().Err() == nil && !hasCome(b) {
						time.Sleep(5 * time.Second)
					}
					b.steer(b.file, func(c *runstate.Control) { c.Paused = &runstate.Request{By: "test"} })
				}()

				_, progress := b.wantEnd(runstate.EndedPaused, journal.Forward)
				b.checkCount(progress)

				b.steer(b.file, func(c *runstate.Control) { c.Paused = nil })
				_, progress = b.wantEnd(runstate.EndedDone, journal.Forward)
				b.checkEnd(progress)
			})
		}
	}
}

func TestTheCanaryAndItsOldWorkerAreBothTargetsAfterTheirStep(t *testing.T) {
	for _, c := range countedCases(3)[2:] {
		inBubble(t, c.name, func(t *testing.T) {
			b := c.setup(t, 1)

			b.migrateThrough(numberOf(b.file, plan.StepCanary))

			b.checkCount(&trace{t: t})
			b.mu.Lock()
			defer b.mu.Unlock()
			if len(b.registered) != b.workers+1 {
				t.Errorf("the targets are %v; want the old workers and the canary", b.targets())
			}
		})
	}
}

func TestPodsThatEndUpOnFewerNodesDoNotStopARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		packed := workloadtest.Workload{Name: "ingress", Replicas: 6, Startup: 20 * time.Second}
		b := trafficCase{workers: 3, pods: packed, local: true}.setup(t, 1)

		_, progress := b.wantEnd(runstate.EndedDone, journal.Forward)

		b.checkGap(0, progress)
	})
}

//tier:full
func TestARunStopsWithAllOldTargetsIfNoNewOneIsHealthy(t *testing.T) {
	for _, c := range sampleOf(countedCases(3)) {
		inBubble(t, c.name, func(t *testing.T) {
			b := c.setup(t, 1)
			b.failNewTargets(true)

			_, progress := b.wantEnd(runstate.EndedStopped, journal.Forward)
			b.checkCount(progress)

			_, progress = b.wantEnd(runstate.EndedRolledBack, journal.Back)
			b.checkEnd(progress)
		})
	}
}
