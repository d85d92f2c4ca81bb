package rollout

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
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
		if err := a.makeRoom(ctx, d, logf); err != nil {
			return "", fmt.Errorf("finish the rollout of Deployment %s/%s: %w", d.Namespace, d.Name, err)
		}
	}
	return pending, nil
}

// makeRoom stops an old pod of a Deployment whose new pod cannot be scheduled beside it. With the default strategy the Deployment keeps the
// old pod until the new one is ready, which is for ever on the only control-plane node if it has host ports
// (https://github.com/kubernetes/kops/issues/16870) or, as Cilium's operator, an anti-affinity. The same goes for pods that have to
// spread over more workers than there are.
//
// It scales the old ReplicaSet down, as the Deployment's controller would, so that nothing is left to undo. A deleted pod would be
// created again, and could take the place first.
func (a Addons) makeRoom(ctx context.Context, d appsv1.Deployment, logf func(string)) error {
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
	logf(fmt.Sprintf("stopping an old pod of Deployment %s/%s, because its new pod cannot be scheduled beside it", d.Namespace, d.Name))
	patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q},"spec":{"replicas":%d}}`, old.ResourceVersion, *old.Spec.Replicas-1)
	_, err = replicaSets.Patch(ctx, old.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// blockingReplicaSet returns an old ReplicaSet that has to lose a pod before a rollout can go on. It returns nil while a pod is starting,
// stopping or missing, so that at most one is ever missing.
func blockingReplicaSet(d appsv1.Deployment, sets []appsv1.ReplicaSet, pods []corev1.Pod) (old *appsv1.ReplicaSet) {
	if d.Status.ObservedGeneration < d.Generation {
		return nil
	}
	blocked, scheduled := false, int32(0)
	for i, set := range sets {
		if !metav1.IsControlledBy(&set, &d) {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool {
			return !metav1.IsControlledBy(&p, &set) || health.IsFinished(&p)
		})
		switch isCurrent := set.Annotations[revisionAnnotation] == d.Annotations[revisionAnnotation]; {
		case len(own) != int(*set.Spec.Replicas), slices.ContainsFunc(own, func(p corev1.Pod) bool { return p.DeletionTimestamp != nil }):
			return nil
		case isCurrent && slices.ContainsFunc(own, func(p corev1.Pod) bool { return !health.IsReady(&p) && !isKeptOutByPods(p) }):
			return nil
		case isCurrent:
			blocked = slices.ContainsFunc(own, isKeptOutByPods)
		case len(own) > 0:
			old = &sets[i]
		}
		scheduled += int32(len(slices.DeleteFunc(own, isKeptOutByPods)))
	}
	if !blocked || scheduled < *d.Spec.Replicas {
		return nil
	}
	return old
}

// keptOutByPods matches the reasons for which the scheduler rejects a node because of other pods (Kubernetes 1.34,
// pkg/scheduler/framework/plugins: nodeports, interpodaffinity and podtopologyspread).
var keptOutByPods = regexp.MustCompile(`didn't have free ports|anti-affinity rules|spread constraints[,.]`)

func isKeptOutByPods(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable && keptOutByPods.MatchString(c.Message)
	})
}
