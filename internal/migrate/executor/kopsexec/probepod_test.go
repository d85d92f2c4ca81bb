package kopsexec_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// proveSetup returns a cluster in six zones whose kops-controllers answer /healthz with 404, and a plan of which the steps before
// prove are done.
func proveSetup(t *testing.T, nodeConfig string) (*setup, kopstest.FakeAWS, plan.File) {
	s, aws := fakeSetup(t, func(st *kopstest.FakeState) {
		st.TrueHealth = true
		for zone := range byte(5) {
			st.Balancers[0].Addrs = append(st.Balancers[0].Addrs, netip.AddrFrom4([4]byte{10, 9, 200 + zone, 1}))
		}
	}, "")
	s.editObject("igconfig/node/nodes-a/nodeupconfig.yaml", "usesLegacyGossip", nodeConfig+"usesLegacyGossip")
	f := s.plan(cluster.Hybrid)
	s.runThrough(f, numberOf(f, plan.StepProve)-1)
	return s, aws, f
}

// runThrough runs a plan through a step, and returns why it stopped earlier; empty if it did not.
func (s *setup) runThrough(f plan.File, step int) string {
	s.t.Helper()
	r, err := reconcile.Run(s.t.Context(), reconcile.Config{Plan: f, Store: s.store, Executor: s.executor(f, nil), Owner: "test", Gates: s.until(f, step)})
	if err != nil {
		s.t.Fatal(err)
	}
	if pods := s.kube.Pods("muster-prove-"); len(pods) > 0 {
		s.t.Errorf("%d probe pods are left", len(pods))
	}
	if strings.Contains(r.Why, "the test stops here") {
		return ""
	}
	return r.Why
}

func TestProbePodsUseTheSandboxImageOfTheNodeConfiguration(t *testing.T) {
	for _, config := range []string{
		"containerdConfig:\n  sandboxImage: mirror.example.com/pause:3.10.1@sha256:278fb9\n",
		"KubeletConfig:\n  podInfraContainerImage: mirror.example.com/pause:3.9\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _, f := proveSetup(t, config)
			s.booter.RestrictPulls("mirror.example.com")
			if why := s.runThrough(f, numberOf(f, plan.StepProve)); why != "" {
				t.Errorf("with %q: %s", config, why)
			}
		})
	}
}

func TestProbePodThatCannotStartIsNotBlamedOnTheLoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, f := proveSetup(t, "")
		s.booter.RestrictPulls("mirror.example.com")
		why := s.runThrough(f, numberOf(f, plan.StepProve))
		if !strings.Contains(why, `is not running: ImagePullBackOff: Back-off pulling image "registry.k8s.io/pause`) || strings.Contains(why, "load balancer") {
			t.Error(why)
		}
	})
}

func TestProbePodsRunOnAWorkerThatHasRoom(t *testing.T) {
	for withRoom, want := range []string{"no worker of nodes-a has room for the probe pods", ""} {
		synctest.Test(t, func(t *testing.T) {
			s, _, f := proveSetup(t, "")
			workers := s.group("nodes-a").Living()
			for _, i := range workers[:len(workers)-withRoom] {
				node := s.kube.Node(i.ID)
				node.Status.Allocatable = corev1.ResourceList{corev1.ResourcePods: {}}
				s.kube.PutNode(*node)
			}
			if why := s.runThrough(f, numberOf(f, plan.StepProve)); !strings.Contains(why, want) || (why == "") != (want == "") {
				t.Errorf("%d of %d workers have room: stopped with %q, want %q", withRoom, len(workers), why, want)
			}
		})
	}
}

func TestKubeletEventLimitHidesNoProbeResult(t *testing.T) {
	for name, tt := range map[string]struct {
		silentFor time.Duration // port 3988, from when the probe pods start
		want      string
	}{
		"with six addresses":                 {},
		"after 25 events of failed attempts": {silentFor: time.Minute},
		"where the port never answers":       {silentFor: time.Hour, want: "the load balancer does not answer on port 3988 of 10.9.200.1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, aws, f := proveSetup(t, "")
				setPorts := func(ports ...int) {
					if err := aws.Change(t.Context(), func(st *kopstest.FakeState) error { st.Balancers[0].Ports = slices.Clone(ports); return nil }); err != nil {
						t.Error(err)
					}
				}
				if tt.silentFor > 0 {
					time.Sleep(time.Second / 2) // between two rounds of the kubelets
					defer time.AfterFunc(time.Millisecond, func() { setPorts(443) }).Stop()
					defer time.AfterFunc(tt.silentFor, func() { setPorts(443, 3988) }).Stop()
				}
				if why := s.runThrough(f, numberOf(f, plan.StepProve)); !strings.Contains(why, tt.want) || (why == "") != (tt.want == "") {
					t.Errorf("stopped with %q, want %q", why, tt.want)
				}
			})
		})
	}
}
