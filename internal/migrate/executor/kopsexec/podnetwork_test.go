package kopsexec_test

import (
	"slices"
	"testing"
	"testing/synctest"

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
