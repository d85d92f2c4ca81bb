package kopsexec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// A trafficCase is a cluster behind a load balancer.
type trafficCase struct {
	name             string
	workers, maxAway int
	noSurge          bool
	pods             workloadtest.Workload
	frontEnd
}

func (c trafficCase) setup(t *testing.T, seed uint64) *balancedSetup {
	t.Helper()

	return setupWithBalancer(t, appCluster{
		seed: seed, workers: c.workers, maxAway: c.maxAway, noSurge: c.noSurge, controlPlane: 1, workloads: []workloadtest.Workload{c.pods},
	}, c.frontEnd)
}

var (
	ingressOnEachNode = workloadtest.Workload{Name: "ingress", Kind: workloadtest.DaemonSet, Startup: 20 * time.Second}
	ingressWithState  = workloadtest.Workload{Name: "ingress", Kind: workloadtest.StatefulSet, Replicas: 2, Startup: 20 * time.Second}

	onlyWorkerOfGroup   = trafficCase{name: "one worker behind its group's load balancer", workers: 1, pods: ingressPods(1), ofGroup: true}
	onlyWorkerOfService = trafficCase{name: "one worker behind a Service", workers: 1, pods: ingressPods(1)}
	onlyWorkerWithLocal = trafficCase{name: "one worker with Local", workers: 1, pods: ingressPods(1), local: true}
)

// inBubble runs a parallel subtest in virtual time.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, test)
	})
}

//tier:full
func TestALoadBalancerKeepsAHealthyTargetInEachSeed(t *testing.T) {
	local := frontEnd{local: true}

	for _, c := range sampleOf([]trafficCase{
		{name: "10 workers, 1 away", workers: 10, maxAway: 1, pods: ingressPods(2), frontEnd: local},
		{name: "20 workers, 2 away", workers: 20, maxAway: 2, pods: ingressPods(2), frontEnd: local},
		{name: "6 workers, 3 away", workers: 6, maxAway: 3, pods: ingressPods(2), frontEnd: local},
		{name: "6 workers, 3 away, one replica", workers: 6, maxAway: 3, pods: ingressPods(1), frontEnd: local},
		onlyWorkerOfGroup, onlyWorkerOfService, onlyWorkerWithLocal,
	}) {
		for seed := range uint64(trafficSeeds) {
			inBubble(t, fmt.Sprint(c.name, "/seed ", seed), func(t *testing.T) {
				b := c.setup(t, seed)
				_, progress := b.wantEnd(runstate.EndedDone, journal.Forward)
				b.checkGap(0, progress)
			})
		}
	}
}

// stopBeforeControlPlane migrates the workers. The run then stops, since no new control-plane node joins.
func (b *balancedSetup) stopBeforeControlPlane() *trace {
	b.t.Helper()

	err := b.aws.FailLaunches(b.t.Context(), controlPlaneGroup, "there is no capacity")
	if err != nil {
		b.t.Fatal(err)
	}

	result, progress := b.wantEnd(runstate.EndedStopped, journal.Forward)
	if !strings.Contains(result.Why, "there is no capacity") {
		b.t.Fatalf("%s\n%s", result.Why, progress)
	}

	return progress
}

//tier:full
func TestALoadBalancerKeepsAHealthyTargetInAMigrationAndItsRollback(t *testing.T) {
	for _, c := range sampleOf([]trafficCase{
		onlyWorkerOfGroup, onlyWorkerOfService, onlyWorkerWithLocal,
		{name: "two workers behind their group's", workers: 2, maxAway: 2, pods: ingressPods(1), ofGroup: true},
		{name: "the group's, with a Local node port", workers: 3, maxAway: 3, pods: ingressPods(1), ofGroup: true, local: true},
		{name: "a DaemonSet", workers: 3, maxAway: 3, pods: ingressOnEachNode, local: true},
		{name: "a StatefulSet", workers: 3, maxAway: 3, pods: ingressWithState, local: true},
		{name: "no surge", workers: 3, noSurge: true, pods: ingressPods(2), local: true},
		{name: "no surge, the group's", workers: 2, noSurge: true, pods: ingressPods(1), ofGroup: true},
		{name: "denied, the group's", workers: 1, pods: ingressPods(1), ofGroup: true, denied: true},
		{name: "denied, Local", workers: 3, maxAway: 3, pods: ingressPods(1), local: true, denied: true},
	}) {
		inBubble(t, c.name, func(t *testing.T) {
			b := c.setup(t, 1)

			progress := b.stopBeforeControlPlane()
			b.checkGap(0, progress)
			if saysSo := strings.Contains(progress.String(), "is not allowed to read the targets"); saysSo != c.denied {
				t.Errorf("a missing permission is reported: %t\n%s", saysSo, progress)
			}

			_, progress = b.wantEnd(runstate.EndedRolledBack, journal.Back)
			b.checkGap(0, progress)
		})
	}
}

func TestALoadBalancerKeepsAHealthyTargetAfterAKill(t *testing.T) {
	ends := map[journal.Direction]string{journal.Forward: runstate.EndedDone, journal.Back: runstate.EndedRolledBack}

	for _, c := range []trafficCase{onlyWorkerOfGroup, onlyWorkerOfService, onlyWorkerWithLocal} {
		for direction, ended := range ends {
			for after := 20 * time.Second; after <= 4*time.Minute; after += trafficKillStride {
				inBubble(t, fmt.Sprint(c.name, "/", direction, "/after ", after), func(t *testing.T) {
					b := c.setup(t, 1)
					b.killAfter(after)

					_, progress := b.wantEnd(ended, direction)
					b.checkGap(0, progress)
				})
			}
		}
	}
}

//tier:full
func TestARunStopsIfTheLoadBalancerDoesNotUseTheReplacement(t *testing.T) {
	ends := map[journal.Direction]string{journal.Forward: runstate.EndedDone, journal.Back: runstate.EndedRolledBack}

	for _, c := range []trafficCase{onlyWorkerOfGroup, onlyWorkerOfService, onlyWorkerWithLocal} {
		for direction, ended := range ends {
			inBubble(t, fmt.Sprint(c.name, "/", direction), func(t *testing.T) {
				b := c.setup(t, 1)
				b.failNewTargets(true)

				result, progress := b.wantEnd(runstate.EndedStopped, journal.Forward)
				if !strings.Contains(result.Why, "has no healthy target in place of") || !strings.Contains(progress.String(), "waiting: the load balancer of") {
					t.Errorf("%s\n%s", result.Why, progress)
				}
				b.checkGap(0, progress)

				b.failNewTargets(direction == journal.Back)
				_, progress = b.wantEnd(ended, direction)
				b.checkGap(0, progress)
			})
		}
	}
}

func TestAReplacementThatNeverJoinsLeavesTheOnlyWorkerInItsLoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := onlyWorkerOfGroup.setup(t, 1)
		before := running(b.group("nodes-a"))
		b.booter.Refuse(func(g cloud.Group, _ cloud.Instance) bool { return g.Role == cluster.RoleNode })

		_, progress := b.wantEnd(runstate.EndedStopped, journal.Forward)

		b.checkGap(0, progress)
		if after := running(b.group("nodes-a")); !slices.Equal(after, before) {
			t.Errorf("the group has %v; want %v\n%s", after, before, progress)
		}
	})
}

func TestARunDoesNotWaitForALoadBalancerWithoutGain(t *testing.T) {
	for _, c := range []trafficCase{
		{name: "the only worker cannot surge", workers: 1, noSurge: true, pods: ingressOnEachNode},
	} {
		inBubble(t, c.name, func(t *testing.T) {
			_, progress := c.setup(t, 1).wantEnd(runstate.EndedDone, journal.Forward)

			if strings.Contains(progress.String(), "waiting: the load balancer of") {
				t.Error(progress)
			}
		})
	}
}

func TestTheOnlyPodOfAStatefulSetLeavesWhenItsNextNodeIsRegistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := trafficCase{workers: 1, pods: ingressWithState, local: true}
		c.pods.Replicas = 1
		b := c.setup(t, 1)

		_, progress := b.wantEnd(runstate.EndedDone, journal.Forward)

		b.checkGap(c.pods.Startup+healthCheckTime+5*time.Second, progress)
	})
}
