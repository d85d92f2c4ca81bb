package drain

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/kube/typed"
)

// Markers on a node that Muster cordoned. The annotation distinguishes Muster's cordon from an operator's; the label,
// which kOps also sets when it drains, removes the node from the load balancers of Services.
const (
	AnnotationCordoned = "muster.dev/cordoned"
	labelExclude       = "node.kubernetes.io/exclude-from-external-load-balancers"
)

// annotationNoScaleDown keeps Cluster Autoscaler from removing a drained node, which it would do after 10 minutes although the node's pods
// may still need it.
const annotationNoScaleDown = "cluster-autoscaler.kubernetes.io/scale-down-disabled"

// The comma-separated values of [AnnotationCordoned], which record what to revert.
const (
	markCordoned = "true"
	markLabelled = "labelled"
	markKept     = "kept"
)

// cordonAnnotationContains reports whether mark is among the comma-separated values of [AnnotationCordoned].
func cordonAnnotationContains(node *corev1.Node, mark string) bool {
	return slices.Contains(strings.Split(node.Annotations[AnnotationCordoned], ","), mark)
}

// IsDraining reports whether Muster has begun to drain a node that is still cordoned, whoever cordoned it first.
func IsDraining(node *corev1.Node) bool {
	_, annotated := node.Annotations[AnnotationCordoned]
	return node.Spec.Unschedulable && annotated
}

// Cordon makes a node unschedulable and removes it from the load balancers of
// Services. A cordon or a label that is there already remains somebody else's.
func Cordon(ctx context.Context, client typed.Client, name string) error {
	return cordon(ctx, client, name, true)
}

// Exclude removes a node from the load balancers of Services, after a drain with [Traffic.KeepsNode] has begun. A node that does not
// exist is no error.
func Exclude(ctx context.Context, client typed.Client, name string) error {
	err := Cordon(ctx, client, name)
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// cordon makes a node unschedulable. It adds the label only with exclude.
func cordon(ctx context.Context, client typed.Client, name string, exclude bool) error {
	err := patchNode(ctx, client, name, func(node *corev1.Node) (meta, spec map[string]any) {
		_, labelled := node.Labels[labelExclude]
		if IsDraining(node) && (labelled || !exclude) {
			return nil, nil
		}
		meta = map[string]any{}
		var marks []string
		if !node.Spec.Unschedulable || cordonAnnotationContains(node, markCordoned) {
			marks = append(marks, markCordoned)
		}
		if exclude && !labelled || cordonAnnotationContains(node, markLabelled) {
			meta["labels"], marks = map[string]any{labelExclude: ""}, append(marks, markLabelled)
		}

		annotations := map[string]any{}
		_, isAnnotated := node.Annotations[annotationNoScaleDown]
		if !isAnnotated || cordonAnnotationContains(node, markKept) {
			annotations[annotationNoScaleDown], marks = "true", append(marks, markKept)
		}
		annotations[AnnotationCordoned] = strings.Join(marks, ",")
		meta["annotations"] = annotations

		return meta, map[string]any{"unschedulable": true}
	})
	if err != nil {
		return fmt.Errorf("cordon node %s: %w", name, err)
	}
	return nil
}

// Uncordon reverts what [Cordon] did and nothing else. A node that does not exist
// is no error.
func Uncordon(ctx context.Context, client typed.Client, name string) error {
	err := patchNode(ctx, client, name, func(node *corev1.Node) (meta, spec map[string]any) {
		if _, ours := node.Annotations[AnnotationCordoned]; !ours {
			return nil, nil
		}

		annotations := map[string]any{AnnotationCordoned: nil}
		if cordonAnnotationContains(node, markKept) {
			annotations[annotationNoScaleDown] = nil
		}

		meta, spec = map[string]any{"annotations": annotations}, map[string]any{}
		if cordonAnnotationContains(node, markLabelled) {
			meta["labels"] = map[string]any{labelExclude: nil}
		}
		if cordonAnnotationContains(node, markCordoned) {
			spec["unschedulable"] = nil
		}
		return meta, spec
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("uncordon node %s: %w", name, err)
	}
	return nil
}

// patchNode applies the merge patch that decide returns for a node, or nothing if spec is nil. It retries on a
// conflict, since the kubelet and controllers change Nodes all the time.
func patchNode(ctx context.Context, client typed.Client, name string, decide func(*corev1.Node) (meta, spec map[string]any)) error {
	for {
		node, err := client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		meta, spec := decide(node)
		if spec == nil {
			return nil
		}
		meta["resourceVersion"] = node.ResourceVersion
		data, err := json.Marshal(map[string]any{"metadata": meta, "spec": spec})
		if err != nil {
			return err
		}
		_, err = client.CoreV1().Nodes().Patch(ctx, name, types.MergePatchType, data, metav1.PatchOptions{FieldManager: "muster"})
		if !apierrors.IsConflict(err) {
			return err
		}
	}
}
