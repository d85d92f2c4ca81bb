package drain_test

import (
	"maps"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestClusterAutoscalerSparesANodeForAsLongAsItIsCordoned(t *testing.T) {
	const disabled = "cluster-autoscaler.kubernetes.io/scale-down-disabled"

	for _, before := range []map[string]string{nil, {disabled: "true"}} {
		s, n := kubetest.New(), kubetest.ReadyNode("old-1", "us-east-1a")
		n.Annotations = maps.Clone(before)
		s.PutNode(n)

		err := drain.Cordon(t.Context(), s.Client(t), n.Name)
		if got := s.Node(n.Name).Annotations; err != nil || got[disabled] != "true" {
			t.Errorf("after the cordon: got %v and %v", got, err)
		}

		err = drain.Uncordon(t.Context(), s.Client(t), n.Name)
		if got := s.Node(n.Name).Annotations; err != nil || !maps.Equal(got, before) {
			t.Errorf("after the uncordon: got %v and %v, want %v", got, err, before)
		}
	}
}
