package drain_test

import (
	"cmp"
	"errors"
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

func TestTheMarkOfASuccessorLeavesAnOperatorsAnnotation(t *testing.T) {
	const disabled = "cluster-autoscaler.kubernetes.io/scale-down-disabled"

	for _, before := range []map[string]string{nil, {disabled: "true"}, {disabled: "false"}} {
		s, n := kubetest.New(), kubetest.ReadyNode("new-1", "us-east-1a")
		n.Annotations = maps.Clone(before)
		s.PutNode(n)
		client, want := s.Client(t), cmp.Or(before[disabled], "true")

		// A rollback drains a successor, and may stop.
		err := errors.Join(drain.MarkSuccessor(t.Context(), client, n.Name, true), drain.Cordon(t.Context(), client, n.Name), drain.Uncordon(t.Context(), client, n.Name))
		if got := s.Node(n.Name).Annotations; err != nil || got[disabled] != want {
			t.Errorf("with the mark: got %v and %v", got, err)
		}

		err = drain.MarkSuccessor(t.Context(), client, n.Name, false)
		if got := s.Node(n.Name).Annotations; err != nil || !maps.Equal(got, before) {
			t.Errorf("without the mark: got %v and %v, want %v", got, err, before)
		}
	}
}
