package kopsexec_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// startCilium starts a pod of Cilium's add-on on each node, and creates deleted ones again with a readiness. stop returns how many those were.
func (s *setup) startCilium(ready corev1.ConditionStatus) (stop func() (restarts int)) {
	const addon = "networking.cilium.io"
	labels := map[string]string{"addon.kops.k8s.io/name": addon}
	set := &appsv1.DaemonSet{Name: "cilium", UID: "cilium", Labels: labels, Spec: appsv1.DaemonSetSpec{Selector: metav1.SetAsLabelSelector(labels)}}
	if _, err := s.kube.Client(s.t).AppsV1().DaemonSets(metav1.NamespaceSystem).Create(s.t.Context(), set, metav1.CreateOptions{}); err != nil {
		s.t.Fatal(err)
	}
	created := 0
	createMissing := func(ready corev1.ConditionStatus) {
		s.putAddon(addon, "restored", "all") // which an update by the fake kOps removes
		for _, node := range s.kube.Nodes() {
			if name := "cilium-" + node; len(s.kube.Pods(name)) == 0 {
				created++
				s.kube.PutPod(corev1.Pod{
					Namespace: metav1.NamespaceSystem, Name: name, UID: types.UID(fmt.Sprint(created)), Labels: labels,
					OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("DaemonSet"))},
					Spec:            corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}},
				})
			}
		}
	}
	createMissing(corev1.ConditionTrue)
	ctx, cancel := context.WithCancel(s.t.Context())
	var controller sync.WaitGroup
	controller.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Second) {
			createMissing(ready)
		}
	})
	return func() int {
		cancel()
		controller.Wait()
		return created - len(s.kube.Nodes())
	}
}

// The cluster has three control-plane nodes and two workers. Cilium has started on all during the migration.
func TestARollbackRestartsTheAddonsOfControlPlaneNodes(t *testing.T) {
	for name, tt := range map[string]struct {
		other          corev1.PodSpec // of one more pod
		successors     corev1.ConditionStatus
		restarts, left int
		ended, says    string
	}{
		"beside a pod on the host's network": {corev1.PodSpec{NodeName: "i-0001", HostNetwork: true}, corev1.ConditionTrue, 3, 2, runstate.EndedRolledBack, "from 3 kept Nodes"},
		"not beside a workload":              {corev1.PodSpec{NodeName: "i-0003"}, corev1.ConditionTrue, 2, 3, runstate.EndedRolledBack, "could interrupt the pod shop/other"},
		"not after one has failed":           {corev1.PodSpec{}, corev1.ConditionFalse, 1, 5, runstate.EndedStopped, "has not recovered"},
		"not unless the cluster validates":   {corev1.PodSpec{PriorityClassName: "system-cluster-critical"}, corev1.ConditionTrue, 0, 5, runstate.EndedRolledBack, "is pending"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := controlPlaneSetup(t, 3)
			f := s.migrateAndMark(plan.StepCanary)
			s.kube.PutPod(corev1.Pod{Namespace: "shop", Name: "other", Spec: tt.other, Status: corev1.PodStatus{Phase: corev1.PodPending}})
			stop := s.startCilium(tt.successors)
			r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, nil)
			restarts, kept := stop(), s.executor(f, nil).DescribeKeptNodes(t.Context())
			if r.Ended != tt.ended || restarts != tt.restarts || !strings.Contains(kept, fmt.Sprintf("lists %d nodes", tt.left)) || !strings.Contains(fmt.Sprint(r, progress), tt.says) {
				t.Errorf("%s: %d restarts; %+v\n%s\n%s", name, restarts, r, progress, kept)
			}
		})
	}
}
