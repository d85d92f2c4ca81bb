package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/kops"
)

// revisionAnnotation has the same value on a Deployment and on its current ReplicaSet.
const revisionAnnotation = "deployment.kubernetes.io/revision"

// advanceDeployments helps each of kOps's Deployments that is rolling out, and describes one of them; "" if there is none.
func (a Addons) advanceDeployments(ctx context.Context, logf func(string)) (pending string, _ error) {
	selector := fmt.Sprintf("app.kubernetes.io/managed-by=kops,addon.kops.k8s.io/name!=%s", kops.DNSControllerAddon)
	deployments, err := a.Kube.AppsV1().Deployments(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return "", fmt.Errorf("list Deployments: %w", err)
	}
	for _, d := range deployments.Items {
		if d.Spec.Paused || d.Status.ObservedGeneration >= d.Generation && d.Status.Replicas == d.Status.UpdatedReplicas {
			continue
		}
		pending = fmt.Sprintf("Deployment %s/%s still has old pods", d.Namespace, d.Name)
		if err := a.freeHostPorts(ctx, d, logf); err != nil {
			return "", fmt.Errorf("finish the rollout of Deployment %s/%s: %w", d.Namespace, d.Name, err)
		}
	}
	return pending, nil
}

// freeHostPorts stops an old pod of a Deployment whose new pod waits for its host ports. With the default strategy the Deployment keeps the old
// pod until the new one is ready, which on the only control-plane node is for ever (https://github.com/kubernetes/kops/issues/16870).
//
// It scales the old ReplicaSet down, as the Deployment's controller would, so that nothing is left to undo. A deleted pod would be
// created again, and could take the ports first.
func (a Addons) freeHostPorts(ctx context.Context, d appsv1.Deployment, logf func(string)) error {
	own := metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(d.Spec.Selector)}
	replicaSets := a.Kube.AppsV1().ReplicaSets(d.Namespace)
	sets, err := replicaSets.List(ctx, own)
	if err != nil {
		return err
	}
	pods, err := a.Kube.CoreV1().Pods(d.Namespace).List(ctx, own)
	if err != nil {
		return err
	}
	old := blockingReplicaSet(d, sets.Items, pods.Items)
	if old == nil {
		return nil
	}
	logf(fmt.Sprintf("stopping an old pod of Deployment %s/%s, because its new pod needs the same host ports", d.Namespace, d.Name))
	patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q},"spec":{"replicas":%d}}`, old.ResourceVersion, *old.Spec.Replicas-1)
	_, err = replicaSets.Patch(ctx, old.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// blockingReplicaSet returns an old ReplicaSet that has to lose a pod before a rollout can go on. It returns nil while a pod is still
// starting or stopping, so that at most one is ever missing.
func blockingReplicaSet(d appsv1.Deployment, sets []appsv1.ReplicaSet, pods []corev1.Pod) (old *appsv1.ReplicaSet) {
	if d.Status.ObservedGeneration < d.Generation {
		return nil
	}
	blocked := false
	for i, set := range sets {
		if !metav1.IsControlledBy(&set, &d) {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool {
			return !metav1.IsControlledBy(&p, &set) || p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded
		})
		switch isCurrent := set.Annotations[revisionAnnotation] == d.Annotations[revisionAnnotation]; {
		case len(own) != int(*set.Spec.Replicas), slices.ContainsFunc(own, func(p corev1.Pod) bool { return p.DeletionTimestamp != nil }):
			return nil
		case isCurrent && slices.ContainsFunc(own, func(p corev1.Pod) bool { return !isReady(p) && !waitsForHostPorts(p) }):
			return nil
		case isCurrent:
			blocked = slices.ContainsFunc(own, waitsForHostPorts)
		case len(own) > 0:
			old = &sets[i]
		}
	}
	if !blocked {
		return nil
	}
	return old
}

func isReady(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}

// waitsForHostPorts reports whether the scheduler has found a node for the pod but for its ports (Kubernetes 1.34,
// pkg/scheduler/framework/plugins/nodeports, ErrReason).
func waitsForHostPorts(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable && strings.Contains(c.Message, "didn't have free ports")
	})
}
