package drain

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube/typed"
)

// AnnotationSuccessor is on a node whose scale-down Muster has disabled, because the node waits for the pods of an old one. It is not a
// label, since Cluster Autoscaler compares the labels of nodes to find similar groups. A node that registers while Muster is not running
// lacks it, so Cluster Autoscaler may remove that node.
const AnnotationSuccessor = "muster.dev/successor"

// IsMarkedAsSuccessor reports whether a node has [AnnotationSuccessor].
func IsMarkedAsSuccessor(node *corev1.Node) bool {
	_, isMarked := node.Annotations[AnnotationSuccessor]
	return isMarked
}

// HasScaleDownAnnotation reports whether anybody has told Cluster Autoscaler whether it may remove a node.
func HasScaleDownAnnotation(node *corev1.Node) bool {
	_, isAnnotated := node.Annotations[annotationNoScaleDown]
	return isAnnotated
}

// MarkSuccessor keeps Cluster Autoscaler from removing a node, or allows that again. An annotation that is there already remains somebody
// else's. A node that does not exist is no error.
func MarkSuccessor(ctx context.Context, client typed.Client, name string, isWaiting bool) error {
	err := patchNode(ctx, client, name, func(node *corev1.Node) (meta, spec map[string]any) {
		var value any // nil removes an annotation
		switch {
		case isWaiting && HasScaleDownAnnotation(node), !isWaiting && !IsMarkedAsSuccessor(node):
			return nil, nil
		case isWaiting:
			value = "true"
		}

		return map[string]any{"annotations": map[string]any{annotationNoScaleDown: value, AnnotationSuccessor: value}}, map[string]any{}
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("update the annotations of node %s: %w", name, err)
	}
	return nil
}
