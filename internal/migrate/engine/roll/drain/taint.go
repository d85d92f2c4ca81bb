package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// ScheduledTaint is on nodes that are to be replaced, as in `kops rolling-update`
// (v1.36.2:pkg/instancegroups/instancegroups.go): evicted pods then prefer nodes that stay,
// and move once.
const ScheduledTaint = "kops.k8s.io/scheduled-for-update"

// ClosedTaint keeps new pods off a node while evicted pods are put back on their old nodes.
const ClosedTaint = runstate.ClosedTaint

// IsScheduled reports whether a node has kOps's scheduled-for-update taint, which marks it for replacement.
func IsScheduled(node *corev1.Node) bool { return hasTaint(node, ScheduledTaint) }

// IsClosed reports whether a node has [ClosedTaint].
func IsClosed(node *corev1.Node) bool { return hasTaint(node, ClosedTaint) }

func hasTaint(node *corev1.Node, key string) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
}

// MarkScheduled adds or removes kOps's scheduled-for-update taint (PreferNoSchedule), which marks a node for
// replacement. A node that does not exist is no error.
func MarkScheduled(ctx context.Context, client typed.Client, name string, scheduled bool) error {
	return setTaint(ctx, client, name, corev1.Taint{Key: ScheduledTaint, Effect: corev1.TaintEffectPreferNoSchedule}, scheduled)
}

// MarkClosed adds or removes [ClosedTaint] (NoSchedule). A node that does not exist is no error.
func MarkClosed(ctx context.Context, client typed.Client, name string, closed bool) error {
	return setTaint(ctx, client, name, corev1.Taint{Key: ClosedTaint, Effect: corev1.TaintEffectNoSchedule}, closed)
}

func setTaint(ctx context.Context, client typed.Client, name string, taint corev1.Taint, present bool) error {
	err := patchNode(ctx, client, name, func(node *corev1.Node) (meta, spec map[string]any) {
		if hasTaint(node, taint.Key) == present {
			return nil, nil
		}
		taints := slices.DeleteFunc(slices.Clone(node.Spec.Taints), func(t corev1.Taint) bool { return t.Key == taint.Key })
		if present {
			taints = append(taints, taint)
		}
		return map[string]any{}, map[string]any{"taints": taints}
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("update the taints of node %s: %w", name, err)
	}
	return nil
}
