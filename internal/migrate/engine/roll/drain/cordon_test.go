package drain_test

import (
	"net/http"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// busy is a server whose kubelet changes its node right before the next patch arrives.
type busy struct {
	*kubetest.Server
	next bool
}

func (b *busy) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPatch && b.next {
		b.next = false
		b.PutNode(*b.Node(node))
	}
	return b.Server.RoundTrip(r)
}

func TestANodeThatItsKubeletChangesMeanwhileIsCordonedMarkedAndFreedAllTheSame(t *testing.T) {
	s := kubetest.New()
	s.PutNode(kubetest.ReadyNode(node, "us-east-1a"))
	b := &busy{Server: s}
	client := kubetest.ClientBy(t, "", b)
	marked := func() bool {
		for _, taint := range s.Node(node).Spec.Taints {
			if taint.Key == drain.ScheduledTaint && taint.Effect == corev1.TaintEffectPreferNoSchedule {
				return true
			}
		}
		return false
	}
	for _, on := range []bool{true, false} {
		b.next = true
		if err := drain.MarkScheduled(t.Context(), client, node, on); err != nil || marked() != on {
			t.Errorf("marked %v, want %v: %v", marked(), on, err)
		}
		act := drain.Uncordon
		if on {
			act = drain.Cordon
		}
		b.next = true
		if err := act(t.Context(), client, node); err != nil || s.Node(node).Spec.Unschedulable != on {
			t.Errorf("cordoned %v, want %v: %v", s.Node(node).Spec.Unschedulable, on, err)
		}
	}
}

func TestACordonExcludesANodeFromLoadBalancers(t *testing.T) {
	const label = "node.kubernetes.io/exclude-from-external-load-balancers"
	for _, cordonedBefore := range []bool{false, true} {
		s := kubetest.New()
		n := kubetest.ReadyNode(node, "us-east-1a")
		n.Spec.Unschedulable = cordonedBefore
		s.PutNode(n)
		err := drain.Cordon(t.Context(), s.Client(t), node)
		if _, excluded := s.Node(node).Labels[label]; err != nil || !excluded || !drain.IsDraining(s.Node(node)) {
			t.Errorf("cordoned before: %t; after the cordon: %+v, %v", cordonedBefore, s.Node(node).ObjectMeta, err)
		}
		err = drain.Uncordon(t.Context(), s.Client(t), node)
		if n := s.Node(node); err != nil || len(n.Labels) > 0 || n.Spec.Unschedulable != cordonedBefore {
			t.Errorf("cordoned before: %t; after the uncordon: %+v, %v", cordonedBefore, n, err)
		}
	}
}
