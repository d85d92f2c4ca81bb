package health_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// The cases follow kOps v1.36.2, pkg/validation/node_conditions.go.
func TestNodeProblem(t *testing.T) {
	for _, test := range []struct {
		ready, networkUnavailable corev1.ConditionStatus
		want                      string
	}{
		{"True", "", ""}, {"True", "False", ""}, {"True", "Unknown", ""},
		{"True", "True", "has the condition NetworkUnavailable"},
		{"False", "", "is not Ready"}, {"Unknown", "", "is not Ready"}, {"", "", "is not Ready"},
	} {
		n := &corev1.Node{Spec: corev1.NodeSpec{Unschedulable: true}}
		for condition, status := range map[corev1.NodeConditionType]corev1.ConditionStatus{corev1.NodeReady: test.ready, corev1.NodeNetworkUnavailable: test.networkUnavailable} {
			if status != "" {
				n.Status.Conditions = append(n.Status.Conditions, corev1.NodeCondition{Type: condition, Status: status})
			}
		}
		if got := health.NodeProblem(n); got != test.want {
			t.Errorf("Ready=%s NetworkUnavailable=%s: got %q, want %q", test.ready, test.networkUnavailable, got, test.want)
		}
	}
}

// The cases follow kOps v1.36.2, pkg/validation/validate_cluster.go.
func TestPodFailure(t *testing.T) {
	crashing := []corev1.ContainerStatus{{Name: "sidecar", Ready: true}, {Name: "agent", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}}}
	for _, test := range []struct {
		priority   string
		phase      corev1.PodPhase
		containers []corev1.ContainerStatus
		want       string
	}{
		{"system-cluster-critical", "Running", crashing[:1], ""},
		{"system-cluster-critical", "Succeeded", crashing, ""},
		{"high-priority", "Pending", nil, ""},
		{"system-cluster-critical", "Pending", nil, "system-cluster-critical pod shop/a is pending"},
		{"system-cluster-critical", "Unknown", nil, "system-cluster-critical pod shop/a is in phase Unknown"},
		{"system-node-critical", "Running", crashing, "system-node-critical pod shop/a is not ready (agent: CrashLoopBackOff)"},
		{"system-node-critical", "Failed", []corev1.ContainerStatus{{Name: "agent"}}, "system-node-critical pod shop/a is not ready (agent)"},
	} {
		f, fails := health.PodFailure(&corev1.Pod{
			Namespace: "shop", Name: "a",
			Spec:   corev1.PodSpec{PriorityClassName: test.priority},
			Status: corev1.PodStatus{Phase: test.phase, ContainerStatuses: test.containers},
		})
		if fails != (test.want != "") || fails && f.String() != test.want {
			t.Errorf("%s, %s: got %q, %t; want %q", test.priority, test.phase, f, fails, test.want)
		}
	}
}
