package kopsexec_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Where `kops delete instance` replaces the nodes, the roll validates, waits and taints as it does on AWS.

func TestOutsideAWSAPendingCriticalPodStopsTheRoll(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		s := setupOn(t, gossipOn(t, c, "1"), "1.35.2")
		if c == cluster.Azure { // its plans begin with kOps 1.36
			s.byHand(cluster.RoleControlPlane, 1)
		}
		s.kube.PutPod(corev1.Pod{
			Namespace: "kube-system", Name: "coredns-0",
			Spec:   corev1.PodSpec{PriorityClassName: "system-cluster-critical"},
			Status: corev1.PodStatus{Phase: corev1.PodPending},
		})
		r := s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedStopped)
		if !strings.Contains(r.Why, "pod kube-system/coredns-0 is pending") || s.deleted > 0 || len(s.kube.Evicted()) > 0 {
			t.Errorf("deleted %d instances, evicted %v, and stopped because %s", s.deleted, s.kube.Evicted(), r.Why)
		}
	})
}

func TestOutsideAWSOutdatedNodesAreTaintedAndSlowOnesAreWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.GCE, "1"), "1.35.2")
		s.slowBoots(10 * time.Minute)
		s.deleting = func() bool {
			if s.deleted == 1 && !s.hasTaintedNode() {
				t.Errorf("none of %v is tainted when the first node is deleted", s.kube.Nodes())
			}
			return true
		}
		s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedDone)
	})
}

func (s *setup) hasTaintedNode() bool {
	return slices.ContainsFunc(s.kube.Nodes(), func(name string) bool { return drain.IsScheduled(s.kube.Node(name)) })
}

// launchChecker is a cloud that has one answer to whether a machine can be created.
type launchChecker struct {
	cloud.Provider
	problems []string
	unread   []string
	err      error
}

func (c *launchChecker) CheckLaunch(context.Context, cloud.Launch) (cloud.LaunchCheck, error) {
	return cloud.LaunchCheck{Problems: c.problems, Unread: c.unread}, c.err
}

func TestOutsideAWSNoMachineIsDeletedIfItsSuccessorIsInDoubt(t *testing.T) {
	for want, fault := range map[string]func(*elsewhere, *launchChecker){
		"the spec was changed during the run": func(s *elsewhere, _ *launchChecker) {
			s.edit("config", "\nspec:\n", "\nspec:\n  updatePolicy: external\n")
		},
		"could not be created: no quota": func(_ *elsewhere, c *launchChecker) { c.problems = []string{"no quota"} },
		"can be created: image: denied":  func(_ *elsewhere, c *launchChecker) { c.unread = []string{"image: denied"} },
		"unknown whether its successor":  func(_ *elsewhere, c *launchChecker) { c.err = cloud.ErrTransient },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := setupOn(t, gossipOn(t, cluster.Hetzner, "1"), "1.35.2")
			checker := &launchChecker{}
			inject := sync.OnceFunc(func() { fault(s, checker) })
			checker.Provider, s.provider = editedProvider{s.provider, func(*cloud.Observation) {
				if s.hasTaintedNode() { // the roll has passed its first checks
					inject()
				}
			}}, checker
			if r := s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedStopped); !strings.Contains(r.Why, want) || s.deleted > 0 {
				t.Errorf("deleted %d machines, and stopped because %s; want %q", s.deleted, r.Why, want)
			}
		})
	}
}
