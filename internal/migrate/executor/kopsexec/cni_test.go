package kopsexec_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// calicoSetup is a cluster with Calico, and the plan of its migration.
type calicoSetup struct {
	*setup
	calico *fakeCalico
	file   plan.File
}

func setupWithCalico(t *testing.T, workers int, calico *fakeCalico) calicoSetup {
	s, _ := slowSetup(t, workers)
	calico.start(s)

	return calicoSetup{s, calico, s.planFor(plan.Options{To: cluster.None, MaxAway: limit.Amount{N: 25, Percent: true}})}
}

// wantEnd makes a pass in a new process, and returns why it has ended and what it has reported.
func (s calicoSetup) wantEnd(ended string, c reconcile.Config) (why, progress string) {
	s.t.Helper()

	result, trace := s.reconcileOnce(s.file, c, func(c *kopsexec.Config) {
		c.Kube, c.MinReady = kubetest.ClientBy(s.t, "", s.calico), 10*time.Second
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
func TestARolloutOfTheCNIStopsNeitherAMigrationNorItsRollback(t *testing.T) {
	for _, appliedAfter := range []time.Duration{0, 30 * time.Second} {
		t.Run(fmt.Sprint("applied after ", appliedAfter), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := setupWithCalico(t, calicoWorkers, &fakeCalico{appliedAfter: appliedAfter})
				original := running(s.group("nodes-a"))

				why, progress := s.wantEnd(runstate.EndedStopped, reconcile.Config{Gates: s.until(s.file, stepsBeforeControlPlane(s.file))})
				s.wantProgress(progress, calicoWorkers)
				if left := s.kube.Node(original[len(original)-1]); left != nil {
					t.Fatalf("the migration has stopped before %s was replaced: %s", left.Name, why)
				}

				_, progress = s.wantEnd(runstate.EndedRolledBack, reconcile.Config{Direction: journal.Back})
				s.wantProgress(progress, calicoWorkers)
			})
		})
	}
}

func TestAMigrationWaitsForTheCNIAndShowsNoFault(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := setupWithCalico(t, calicoWorkers, &fakeCalico{})

		_, progress := s.wantEnd(runstate.EndedDone, reconcile.Config{})

		s.wantProgress(progress, calicoWorkers)
		if untilCanary, _, _ := strings.Cut(progress, "detaching"); strings.Contains(untilCanary, "is not ready") {
			t.Errorf("a restart is shown as a fault:\n%s", untilCanary)
		}
	})
}

func TestACNIThatCrashesStopsTheRunAndIsRolledBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupWithCalico(t, 4, &fakeCalico{crashesAfter: 4})
		began := time.Now()

		why, _ := s.wantEnd(runstate.EndedStopped, reconcile.Config{})

		for _, want := range []string{"DaemonSet kube-system/calico-node has stalled in its rollout (5 of 7 pods updated)", "is in a crash loop"} {
			if !strings.Contains(why, want) {
				t.Errorf("the reason lacks %q: %s", want, why)
			}
		}
		if took := time.Since(began); took > 25*time.Minute || len(s.kube.Evicted()) > 0 {
			t.Errorf("the run has stopped after %s, and evicted %v", took, s.kube.Evicted())
		}

		s.wantEnd(runstate.EndedRolledBack, reconcile.Config{Direction: journal.Back})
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
