package kopsexec_test

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
	"github.com/muster-dev/muster/internal/timing"
)

// A nodeScript is an operator's command, which fails the test if a pod leaves a node that it has not passed.
type nodeScript struct {
	*appSetup
	// takes is how long it runs for a node, and allows is its answer.
	takes  time.Duration
	allows func(node string) bool

	mu      sync.Mutex
	moments []reconcile.Moment
	passed  map[string]bool
	// primary is the pod of the database that must not be stopped; empty if there is none.
	primary string
}

func (s *nodeScript) checkAt(ctx context.Context, m reconcile.Moment) (journal.Verdict, string) {
	if m.When == reconcile.BeforePodsMove && timing.Sleep(ctx, s.takes) != nil {
		return journal.Unknown, "interrupted"
	}
	isAllowed := m.When != reconcile.BeforePodsMove || s.allows(m.Node)

	s.mu.Lock()
	defer s.mu.Unlock()

	s.moments = append(s.moments, m)
	if !isAllowed {
		return journal.Fail, "exit code 1"
	}
	s.passed[m.Node] = true

	return journal.Pass, "exit code 0"
}

// RoundTrip is the workloads' API.
func (s *nodeScript) RoundTrip(r *http.Request) (*http.Response, error) {
	if changesPod(r, "") {
		s.checkChange(path.Base(strings.TrimSuffix(r.URL.Path, "/eviction")))
	}
	return s.apps.RoundTrip(r)
}

func (s *nodeScript) checkChange(name string) {
	for _, w := range s.workloads {
		for _, p := range s.apps.Pods(w.Key()) {
			s.mu.Lock()
			if p.Name == name && slices.Contains(s.oldWorkers, p.Spec.NodeName) && !s.passed[p.Spec.NodeName] {
				s.t.Errorf("pod %s was released or evicted before the check of node %s had passed", name, p.Spec.NodeName)
			}
			if p.Name == name && name == s.primary {
				s.t.Errorf("the primary, %s, was evicted", name)
			}
			s.mu.Unlock()
		}
	}
}

// run migrates in a new process, which knows nothing of what has passed before.
func (s *nodeScript) run(ctx context.Context) (reconcile.Result, *trace) {
	s.passed = map[string]bool{}
	s.release(s.file)

	progress := &trace{t: s.t}
	result, _ := reconcile.Run(ctx, reconcile.Config{
		Plan: s.file, Store: s.store, Owner: "test", Progress: progress,
		Gates:    []reconcile.Gate{{Name: "db", Within: 2 * time.Minute, Every: 5 * time.Second, CheckAt: s.checkAt}},
		Executor: s.executor(s.file, func(c *kopsexec.Config) { useDefaults(c); s.by(s)(c) }),
	})

	return result, progress
}

// switchOver allows a node unless it has the primary, and no replica is ready on a new node to take over.
func (s *nodeScript) switchOver(node string) bool {
	pods := s.apps.Pods("shop/db")

	s.mu.Lock()
	defer s.mu.Unlock()

	hasPrimary := slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Name == s.primary && p.Spec.NodeName == node })
	if !hasPrimary {
		return true
	}

	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	for _, p := range pods {
		if !slices.Contains(s.oldWorkers, p.Spec.NodeName) && slices.ContainsFunc(p.Status.Conditions, isReady) {
			s.primary = p.Name
			return true
		}
	}

	return false
}

func TestACheckSwitchesADatabaseOverBeforeItsPrimaryMoves(t *testing.T) {
	// db-1 is on the worker that is replaced first.
	for maxAway, primaries := range map[int][]string{0: {"db-0"}, 1: {"db-1"}} {
		for _, primary := range primaries {
			t.Run(fmt.Sprintf("--max-away %d, primary %s", maxAway, primary), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					a := setupWithApps(t, appCluster{workers: 3, sameZone: true, maxAway: maxAway, workloads: bystanders(3)})
					s := &nodeScript{appSetup: a, takes: 20 * time.Second, primary: primary}
					s.allows = s.switchOver

					result, progress := s.run(t.Context())

					a.checkEnded(runstate.EndedDone, result, progress)
					a.checkMoves(progress)
					if s.primary == primary {
						t.Errorf("%s is still the primary", primary)
					}
					s.checkMoments()
				})
			})
		}
	}
}

// checkMoments fails the test unless the script has learned of each step, and of each node before and after its replacement.
func (s *nodeScript) checkMoments() {
	var steps []plan.StepID
	var before, replaced []string
	for _, m := range s.moments {
		if m.When == reconcile.BeforeStep {
			steps = append(steps, m.Step)
		}
		if m.When == reconcile.BeforePodsMove && !slices.Contains(before, m.Node) {
			before = append(before, m.Node)
		}
		replaced = append(replaced, m.Replaced...)
	}

	if want := plan.IDs(s.file.StepsToRun()); !slices.Equal(steps, want) {
		s.t.Errorf("it ran before the steps %v; want %v", steps, want)
	}

	slices.Sort(before)
	slices.Sort(replaced)
	if len(before) != s.workers+s.controlPlane || !slices.Equal(before, replaced) {
		s.t.Errorf("it ran before the pods of %v moved, and after the replacement of %v", before, replaced)
	}
}

func TestACheckThatRefusesANodeStopsTheRunWithAllPodsRunning(t *testing.T) {
	for _, maxAway := range []int{0, 1} {
		t.Run(fmt.Sprint("--max-away ", maxAway), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupWithApps(t, appCluster{workers: 3, maxAway: maxAway, workloads: bystanders(3)})
				refused := a.oldWorkers[1]
				s := &nodeScript{appSetup: a, allows: func(node string) bool { return node != refused }}

				result, progress := s.run(t.Context())

				a.checkEnded(runstate.EndedStopped, result, progress)
				want := `check "db" failed: before the pods of node ` + refused + " move: exit code 1"
				if result.Stop.Cause != runstate.CauseCheck || result.Stop.Urgent || !strings.HasPrefix(result.Why, want) {
					t.Errorf("%+v: %s; want %s", result.Stop, result.Why, want)
				}

				a.checkNothingIsLeft()
				for _, w := range a.workloads {
					if ready := a.apps.Record(w.Key()).Ready; ready < max(w.Replicas, 1) {
						t.Errorf("%s has %d ready pods after the stop\n%s", w.Key(), ready, progress)
					}
				}

				refused = ""
				result, progress = s.run(t.Context())
				a.checkEnded(runstate.EndedDone, result, progress)
			})
		})
	}
}

func TestAResumedRunChecksEachNodeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workers: 3, workloads: []workloadtest.Workload{{Name: "web", Replicas: 6, Startup: time.Minute}}})
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()

		s := &nodeScript{appSetup: a, takes: time.Second, allows: func(string) bool {
			time.AfterFunc(20*time.Second, interrupt)
			return true
		}}
		result, progress := s.run(ctx)
		a.checkEnded(runstate.EndedInterrupted, result, progress)

		s.allows = func(string) bool { return true }
		result, progress = s.run(t.Context())
		a.checkEnded(runstate.EndedDone, result, progress)
	})
}

// Such a script knows nothing of nodes, and fails whenever the shop's only pod is on its way.
func TestACheckOfAnApplicationsHealthOutlastsTheMoveOfItsPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shop := workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet, Replicas: 1, Startup: 4 * time.Minute}
		a := setupWithApps(t, appCluster{workers: 3, workloads: append(bystanders(3)[:2], shop)})
		s := &nodeScript{appSetup: a, takes: 2 * time.Second, allows: func(string) bool { return a.apps.Record(shop.Key()).Ready > 0 }}

		result, progress := s.run(t.Context())

		a.checkEnded(runstate.EndedDone, result, progress)
	})
}
