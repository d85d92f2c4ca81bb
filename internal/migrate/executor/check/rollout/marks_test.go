package rollout

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/kops"
)

func TestMarked(t *testing.T) {
	const cilium = "networking.cilium.io"
	began := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	before, during := metav1.NewTime(began.Add(-time.Hour)), metav1.NewTime(began.Add(time.Minute))
	running := func(since metav1.Time) corev1.ContainerState {
		return corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: since}}
	}
	for name, tt := range map[string]struct {
		manager, addon, applied string
		marked                  metav1.Time
		container               corev1.ContainerState
		nodes, stale            int
		fails                   bool
	}{
		"the pod has seen no change":           {"kops", cilium, "new", during, running(before), 1, 0, false},
		"the pod has restarted":                {"kops", cilium, "new", during, running(during), 1, 1, false},
		"the pod does not run":                 {"kops", cilium, "new", during, corev1.ContainerState{}, 1, 1, false},
		"another add-on's pod has restarted":   {"kops", "coredns.addons.k8s.io", "new", during, running(during), 1, 0, false},
		"it was marked before the migration":   {"kops", cilium, "new", before, running(before), 0, 0, false},
		"the operator has marked it":           {"kubectl-annotate", cilium, "new", during, running(before), 0, 0, false},
		"the add-on has not been changed back": {"kops", cilium, "old", during, running(before), 0, 0, true},
	} {
		a, server := newAddons(t)
		record(t, a, cilium, tt.applied)
		node := corev1.Node{
			Name: "i-1", Annotations: map[string]string{kops.NeedsUpdateAnnotation: ""},
			ManagedFields: []metav1.ManagedFieldsEntry{{
				Manager: tt.manager, Time: &tt.marked, FieldsV1: metav1.NewFieldsV1(`{"f:metadata":{"f:annotations":{"f:kops.k8s.io/needs-update":{}}}}`),
			}}}
		labels := map[string]string{"k8s-app": "agent"}
		server.PutPod(corev1.Pod{
			Name: "agent-1", Namespace: metav1.NamespaceSystem, Labels: labels, OwnerReferences: []metav1.OwnerReference{{UID: "agent", Controller: new(true)}},
			Spec: corev1.PodSpec{NodeName: node.Name}, Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: tt.container}}},
		})
		if _, err := a.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Create(t.Context(), &appsv1.DaemonSet{
			Name: "agent", UID: "agent", Labels: map[string]string{"addon.kops.k8s.io/name": tt.addon},
			Spec: appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}},
		}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}

		got, err := a.Marked(t.Context(), []*corev1.Node{&node}, began)
		if len(got) != tt.nodes || len(got) > 0 && len(got[0].Stale) != tt.stale || (err != nil) != tt.fails {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}
