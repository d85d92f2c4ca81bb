package kopsexec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// calicoSetup is a cluster with Calico, and the plan of its migration.
type calicoSetup struct {
	*setup
	calico *fakeCalico
	file   plan.File
	// oldWorkers are those at the start. onChange, if set, is told before each change of an instance.
	oldWorkers []string
	onChange   func(call, id string)
}

func setupWithCalico(t *testing.T, workers int, calico *fakeCalico) calicoSetup {
	s, _ := slowSetup(t, workers)
	calico.start(s)

	return calicoSetup{setup: s, calico: calico, file: s.planFor(plan.Options{To: cluster.None}), oldWorkers: running(s.group("nodes-a"))}
}

// setupWithCalicoAndApps returns a cluster whose workloads soak, so that the rollout meets old workers at each stage of their replacement.
func setupWithCalicoAndApps(t *testing.T, maxAway int, calico *fakeCalico) calicoSetup {
	a := setupWithApps(t, appCluster{seed: 1, workers: 10, sameZone: true, maxAway: maxAway, workloads: []workloadtest.Workload{
		{Name: "web", Replicas: 20}, {Name: "db", Kind: workloadtest.StatefulSet, Replicas: 3},
	}})
	calico.others = a.apps
	calico.start(a.setup)

	return calicoSetup{setup: a.setup, calico: calico, file: a.file, oldWorkers: a.oldWorkers}
}

// wantEnd makes a pass in a new process, and returns why it has ended and what it has reported.
func (s calicoSetup) wantEnd(ended string, c reconcile.Config) (why, progress string) {
	s.t.Helper()

	result, trace := s.reconcileOnce(s.file, c, func(c *kopsexec.Config) {
		c.Kube, c.MinReady = kubetest.ClientBy(s.t, "", s.calico), 10*time.Second
		if s.onChange != nil {
			spyOn(s.onChange)(c)
		}
	})
	if result.Ended != ended {
		s.t.Fatalf("%s in %s: %s; want %s\n%s", result.Ended, result.StepID, result.Why, ended, trace)
	}

	return result.Why, trace.String()
}

// wantProgress fails the test unless a pass has shown the rollout as such, up to its last pods.
func (s calicoSetup) wantProgress(progress string, workers int) {
	s.t.Helper()

	if !strings.Contains(progress, fmt.Sprintf("waiting: DaemonSet kube-system/calico-node is rolling out (%d of ", workers)) || strings.Contains(progress, "stalled") {
		s.t.Errorf("the rollout is not shown as progress:\n%s", progress)
	}
}

func (s calicoSetup) oldWorkersLeft() []string {
	return slices.DeleteFunc(running(s.group("nodes-a")), func(id string) bool { return !slices.Contains(s.oldWorkers, id) })
}

// wantStopAndRollback expects a stop that names the rollout and its only broken pod, with all old workers left. It then rolls back.
func (s calicoSetup) wantStopAndRollback(cause string) (progress string) {
	s.t.Helper()
	began := time.Now()

	why, progress := s.wantEnd(runstate.EndedStopped, reconcile.Config{})

	broken := s.calico.brokenNodes()
	if len(broken) != 1 {
		s.t.Fatalf("the CNI has broken on %v; want one node\n%s", broken, progress)
	}
	for _, want := range []string{"DaemonSet kube-system/calico-node has stalled in its rollout", "node " + broken[0], cause} {
		if !strings.Contains(why, want) {
			s.t.Errorf("the reason lacks %q: %s", want, why)
		}
	}
	if took, left := time.Since(began), s.oldWorkersLeft(); took > 30*time.Minute || len(left) != len(s.oldWorkers) {
		s.t.Errorf("the run has stopped after %s, and left %v\n%s", took, left, progress)
	}

	s.wantEnd(runstate.EndedRolledBack, reconcile.Config{Direction: journal.Back})
	return progress
}

// stepsBeforeControlPlane returns the number of the last step of a plan before the control plane is replaced.
func stepsBeforeControlPlane(f plan.File) int {
	for _, s := range f.Steps {
		if s.ID == plan.StepRollControlPlane {
			return s.Number - 1
		}
	}
	return 0
}

// The control plane applies an add-on either before the roll begins, or during it.
//
//tier:full
func TestARolloutOfTheCNIStopsNeitherAMigrationNorItsRollback(t *testing.T) {
	for _, appliedAfter := range []time.Duration{0, 30 * time.Second} {
		t.Run(fmt.Sprint("applied after ", appliedAfter), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupWithCalico(t, calicoWorkers, &fakeCalico{appliedAfter: appliedAfter})

				why, progress := s.wantEnd(runstate.EndedStopped, reconcile.Config{Gates: s.until(s.file, stepsBeforeControlPlane(s.file))})
				if left := s.oldWorkersLeft(); len(left) > 0 || strings.Contains(progress, "stalled") {
					t.Fatalf("the migration has left %v: %s\n%s", left, why, progress)
				}

				_, progress = s.wantEnd(runstate.EndedRolledBack, reconcile.Config{Direction: journal.Back})
				s.wantProgress(progress, calicoWorkers)
			})
		})
	}
}

func TestAMigrationWaitsForTheFirstNodesOfTheCNIAndShowsNoFault(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := setupWithCalico(t, calicoWorkers, &fakeCalico{})
		oldPodsAt := map[string]int{}
		s.onChange = func(call, id string) {
			if !slices.Contains(s.oldWorkers, id) {
				call = "control plane"
			}
			if _, isKnown := oldPodsAt[call]; !isKnown {
				oldPodsAt[call] = s.calico.countOldPods()
			}
		}

		_, progress := s.wantEnd(runstate.EndedDone, reconcile.Config{})

		untilCanary, _, _ := strings.Cut(progress, "detaching")
		if !strings.Contains(untilCanary, "has worked on its first nodes (4 of ") || strings.Contains(untilCanary, "is not ready") {
			t.Errorf("want the first restarts, and no fault:\n%s", untilCanary)
		}
		if oldPodsAt["terminate"] == 0 || oldPodsAt["control plane"] > 0 || strings.Contains(progress, "stalled") {
			t.Errorf("want old pods beside the workers' roll only, and got %v\n%s", oldPodsAt, progress)
		}
	})
}

//tier:full
func TestARestartOfTheCNIOnAnOldWorkerHoldsNothingUp(t *testing.T) {
	for _, maxAway := range []int{0, 1} {
		t.Run(fmt.Sprint("--max-away ", maxAway), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupWithCalicoAndApps(t, maxAway, &fakeCalico{})

				_, progress := s.wantEnd(runstate.EndedDone, reconcile.Config{})

				for _, node := range s.oldWorkers {
					if strings.Contains(progress, "node "+node+" has ") {
						t.Fatalf("the roll has waited for %s:\n%s", node, progress)
					}
				}
			})
		})
	}
}

func TestACNIThatBreaksOnTheFirstNodeStopsTheRunBeforeAnyLaunch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := setupWithCalico(t, 4, &fakeCalico{breaks: func(string, int) bool { return true }})

		if progress := s.wantStopAndRollback("is in a crash loop"); strings.Contains(progress, "detaching") || len(s.kube.Evicted()) > 0 {
			t.Errorf("the roll has begun, and evicted %v:\n%s", s.kube.Evicted(), progress)
		}
	})
}

// The node is being drained by then. If it were terminated, the rollout would go on to break the next.
//
//tier:full
func TestACNIThatBreaksOnALaterNodeKeepsTheOldWorkers(t *testing.T) {
	for cause, isSilent := range map[string]bool{"is in a crash loop": false, "is not ready": true} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupWithCalicoAndApps(t, 0, &fakeCalico{isSilent: isSilent})
				s.calico.breaks = func(node string, restart int) bool { return restart >= 9 && slices.Contains(s.oldWorkers, node) }

				progress := s.wantStopAndRollback(cause)

				if node := s.calico.brokenNodes()[0]; !strings.Contains(progress, "draining node "+node) {
					t.Errorf("the rollout has broken before the drain of %s:\n%s", node, progress)
				}
			})
		})
	}
}

func TestACNIThatBreaksOnlyOnNewNodesStopsTheRunAtTheCanary(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := setupWithCalico(t, 6, &fakeCalico{breaks: func(_ string, restart int) bool { return restart == 0 }})

		if progress := s.wantStopAndRollback("is in a crash loop"); strings.Contains(progress, "draining") {
			t.Errorf("a node was drained:\n%s", progress)
		}
	})
}

func TestADaemonSetWithOnDeleteIsNoRollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupWithCalico(t, 2, &fakeCalico{onDelete: true})

		if _, progress := s.wantEnd(runstate.EndedDone, reconcile.Config{}); strings.Contains(progress, "DaemonSet") {
			t.Error(progress)
		}
	})
}
