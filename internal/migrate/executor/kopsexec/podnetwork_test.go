package kopsexec_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

//tier:full
func TestNothingIsDrainedForACanaryWhosePodsCannotBeReached(t *testing.T) {
	t.Parallel()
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

// setResolvers gives today's nodes one resolver, and all that join later another.
func (s *setup) setResolvers(old, later kopstest.Resolver) {
	today := s.kube.Nodes()
	s.booter.SetResolvers(func(node string) kopstest.Resolver {
		if slices.Contains(today, node) {
			return old
		}
		return later
	})
}

//tier:full
func TestNothingIsDrainedForACanaryWhosePodsResolveNoService(t *testing.T) {
	t.Parallel()
	const invalid = "the kubelet has no valid clusterDNS"
	for name, tt := range map[string]struct {
		old, canary kopstest.Resolver
		want        string
	}{
		"the kubelet drops its clusterDNS": {kopstest.ClusterDNS, kopstest.NodeResolver, invalid},
		"and a policy denies all queries":  {kopstest.DroppedDNS, kopstest.NodeResolver, invalid},
		"and a wildcard record answers":    {kopstest.ClusterDNS, kopstest.Resolver{Address: "198.51.100.7", IsNodes: true}, invalid},
		"the nameserver does not answer":   {kopstest.ClusterDNS, kopstest.DroppedDNS, "on 100.64.0.10:53: read udp"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := fakeSetup(t, nil, "")
				f := s.plan(cluster.Hybrid)
				s.setResolvers(tt.old, tt.canary)

				for range 2 { // a new process tests the canary again
					s.wantStopWithoutLoss(f, nil, "has no pod that has resolved kubernetes.default.svc", tt.want, "--ignore-pod 'kube-system/muster-dns-*'")
				}
				if left := s.kube.Pods("muster-dns-"); len(left) > 0 {
					t.Errorf("%d test pods are left", len(left))
				}

				s.wantDone(f, func(c *kopsexec.Config) { c.IgnorePods = []string{"kube-system/muster-dns-*"} })
			})
		})
	}
}

func TestACanaryThatHasReplacedTheOnlyWorkerIsTestedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 1)
		s.editObject("instancegroup/nodes-a", "  role: Node", "  rollingUpdate: {maxSurge: 0, maxUnavailable: 1}\n  role: Node")
		f := s.plan(cluster.Hybrid)
		s.setResolvers(kopstest.ClusterDNS, kopstest.DroppedDNS)

		for range 2 {
			if r, progress := s.reconcileOnce(f, reconcile.Config{}, nil); !strings.Contains(r.Why, "although a pod on the old node") {
				t.Fatalf("%+v\n%s", r, progress)
			}
		}
	})
}

func TestARollbackDoesNotWaitForNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.setResolvers(kopstest.ClusterDNS, kopstest.NodeResolver)
		s.wantStopWithoutLoss(f, nil, "spec.kubelet.clusterDNS must be one IP address")

		if r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, nil); r.Ended != runstate.EndedRolledBack {
			t.Errorf("%+v\n%s", r, progress)
		}
	})
}

func TestHealthyClustersPassTheTestOfNames(t *testing.T) {
	const passed, excused = "has resolved kubernetes.default.svc", "the test also fails on the old node"
	everywhere := func(r kopstest.Resolver) func(*setup) { return func(s *setup) { s.setResolvers(r, r) } }

	for name, tt := range map[string]struct {
		prepare func(*setup)
		want    string
	}{
		"the default":           {func(*setup) {}, passed},
		"node-local DNS":        {everywhere(kopstest.Resolver{Nameserver: "169.254.20.10", Address: "100.64.0.1"}), passed},
		"IPv6":                  {everywhere(kopstest.Resolver{Nameserver: "[fd00:5e4f:ce::a]", Address: "[fd00:5e4f:ce::1]"}), passed},
		"a default-deny policy": {everywhere(kopstest.DroppedDNS), excused},
		"no cluster DNS at all": {everywhere(kopstest.NodeResolver), excused},
		"CoreDNS restarts": {func(s *setup) {
			lookups := 0
			s.booter.SetResolvers(func(string) kopstest.Resolver {
				if lookups++; lookups <= 2 {
					return kopstest.DroppedDNS
				}
				return kopstest.ClusterDNS
			})
		}, passed},
		"a policy refuses the pod": {func(s *setup) {
			s.kube.Admit = func(p *corev1.Pod) error {
				if len(p.Spec.Volumes) > 0 {
					return errors.New("volumes are not allowed")
				}
				return nil
			}
		}, excused},
		"another DNS server": {func(s *setup) {
			if err := s.kube.Client(s.t).AppsV1().Deployments("kube-system").Delete(s.t.Context(), "coredns", metav1.DeleteOptions{}); err != nil {
				s.t.Fatal(err)
			}
		}, "the test needs the image of CoreDNS"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := fakeSetup(t, nil, "")
				tt.prepare(s)

				progress := s.wantDone(s.plan(cluster.Hybrid), nil).String()
				isResult := func(line string) bool {
					return strings.Contains(line, tt.want) && !strings.Contains(line, "has no pod")
				}
				if !slices.ContainsFunc(strings.Split(progress, "\n"), isResult) {
					t.Errorf("want %q in:\n%s", tt.want, progress)
				}
			})
		})
	}
}

func TestAnOutageOfCoreDNSExcusesNoCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.Hybrid)
		setReadyPods := func(n string) {
			patch := []byte(`{"status":{"readyReplicas":` + n + `}}`)
			if _, err := s.kube.Client(t).AppsV1().Deployments("kube-system").Patch(t.Context(), "coredns", types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
				t.Fatal(err)
			}
		}

		setReadyPods("0")
		s.setResolvers(kopstest.DroppedDNS, kopstest.DroppedDNS)
		s.wantStopWithoutLoss(f, nil, "CoreDNS has no ready pod")

		setReadyPods("2")
		s.setResolvers(kopstest.ClusterDNS, kopstest.ClusterDNS)
		s.wantDone(f, nil)
	})
}
