package kopsexec_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
)

func TestNothingIsDrainedForACanaryWhosePodsCannotBeReached(t *testing.T) {
	for name, goOn := range map[string]func(*setup, *kopsexec.Config){
		"the route appears":       func(s *setup, _ *kopsexec.Config) { s.booter.CutOffPods(func(string) bool { return false }) },
		"the operator ignores it": func(_ *setup, c *kopsexec.Config) { c.IgnorePods = []string{"kube-system/muster-traffic-*"} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := fakeSetup(t, nil, "")
				f, old := s.plan(cluster.Hybrid), running(s.group("nodes-a"))
				s.booter.CutOffPods(func(node string) bool { return !slices.Contains(old, node) })
				for range 2 { // a new process tests the canary again
					s.wantStopWithoutLoss(f, nil, "has no pod that another node has reached", "i/o timeout")
				}
				s.wantDone(f, func(c *kopsexec.Config) { goOn(s, c) })
			})
		})
	}
}

func TestAPodNetworkThatDoesNotWorkTodayStopsTheRunBeforeAnyUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f, version := s.plan(cluster.Hybrid), s.see().Version
		s.booter.CutOffPods(func(string) bool { return true })
		s.wantStopWithoutLoss(f, nil, "no control-plane node reaches a pod on today's workers")
		if now := s.see().Version; now != version {
			t.Errorf("kOps %s has updated the cluster", now)
		}
	})
}

func TestAPolicyThatRefusesProbePodsIsFoundByADryRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		e := s.executor(s.plan(cluster.None), nil)
		if refusal, err := e.CheckProbePods(t.Context()); refusal != "" || err != nil || len(s.kube.Pods("kube-system/muster")) > 0 {
			t.Errorf("without a policy: %q, %v", refusal, err)
		}
		s.kube.Admit = func(*corev1.Pod) error { return errors.New("every pod needs the label team") }
		if refusal, err := e.CheckProbePods(t.Context()); !strings.Contains(refusal, "the label team") || err != nil {
			t.Errorf("with a policy: %q, %v", refusal, err)
		}
	})
}
