package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube/typed"
)

// ScheduledTaint is on nodes that are to be replaced, as in `kops rolling-update`
// (v1.36.2:pkg/instancegroups/instancegroups.go): evicted pods then prefer nodes that stay,
// and move once.
const ScheduledTaint = "kops.k8s.io/scheduled-for-update"

// IsScheduled reports whether a node has kOps's scheduled-for-update taint, which marks it for replacement.
func IsScheduled(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Spec.Taints, isScheduledTaint)
}

func isScheduledTaint(t corev1.Taint) bool { return t.Key == ScheduledTaint }

// MarkScheduled adds or removes kOps's scheduled-for-update taint (PreferNoSchedule), which marks a node for
// replacement. A node that does not exist is no error.
func MarkScheduled(ctx context.Context, client typed.Client, name string, scheduled bool) error {
	err := patchNode(ctx, client, name, func(node *corev1.Node) (meta, spec map[string]any) {
		if IsScheduled(node) == scheduled {
			return nil, nil
		}
		taints := slices.DeleteFunc(slices.Clone(node.Spec.Taints), isScheduledTaint)
		if scheduled {
			taints = append(taints, corev1.Taint{Key: ScheduledTaint, Effect: corev1.TaintEffectPreferNoSchedule})
		}
		return map[string]any{}, map[string]any{"taints": taints}
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("update the taints of node %s: %w", name, err)
	}
	return nil
}
