package manualexec

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestALaunchedCanaryCountsOnlyOnceItsNodeIsReady(t *testing.T) {
	groups := []cloud.Group{
		{Name: "bastions", Role: cluster.RoleBastion, Instances: []cloud.Instance{{ID: "i-bastion", State: "running", Generation: cloud.GenerationNew}}},
		{Name: "nodes", Role: cluster.RoleNode, Instances: []cloud.Instance{
			{ID: "i-old", State: "running", Generation: cloud.GenerationOld}, {ID: "i-canary", State: "running", Generation: cloud.GenerationNew},
		}},
	}
	canary := func(ready corev1.ConditionStatus) []corev1.Node {
		return []corev1.Node{{
			Spec:   corev1.NodeSpec{ProviderID: "aws:///us-east-1a/i-canary"},
			Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}},
		}}
	}
	for want, nodes := range map[string][]corev1.Node{"i-canary of nodes has not joined": nil, "i-canary of nodes: ": canary(corev1.ConditionFalse), "": canary(corev1.ConditionTrue)} {
		if got := describeUnreadyUpdatedInstance(groups, nodes); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
