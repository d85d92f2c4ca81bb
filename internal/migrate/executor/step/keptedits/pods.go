package keptedits

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// noteStalePods stores which pods have started while an object lacked an edit that it has now.
func (k keeper) noteStalePods(ctx context.Context, o *object, live addondiff.Object) error {
	if o.MissingSince.IsZero() {
		return nil
	}

	if namespace := live.ID().Namespace; namespace != "" {
		pods, err := k.listPods(ctx, namespace)
		if err != nil {
			return err
		}
		for _, p := range pods {
			if dependsOn(p, live) && hasStartedSince(p, o.MissingSince) {
				o.StalePods = lists.Union(o.StalePods, []types.UID{p.UID})
			}
		}
	}

	o.MissingSince = time.Time{}
	return k.record.write(ctx)
}

// listPods leaves out the pods that have ended.
func (k keeper) listPods(ctx context.Context, namespace string) ([]corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	list, err := k.env.Kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the pods of %s: %w", namespace, err)
	}
	hasEnded := func(p corev1.Pod) bool {
		return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
	}
	return slices.DeleteFunc(list.Items, hasEnded), nil
}

// dependsOn reports whether a pod may keep what an object had when the pod started. The controller of a workload replaces its pods by
// itself, unless its strategy is OnDelete, as that of Cilium is.
func dependsOn(p corev1.Pod, o addondiff.Object) bool {
	id := o.ID()
	switch id.Kind {
	case "ConfigMap":
		return nextpod.Uses(&p, "configmaps", id.Name)
	case "Secret":
		return nextpod.Uses(&p, "secrets", id.Name)
	case "ServiceAccount": // whose annotations a webhook may read
		return p.Spec.ServiceAccountName == id.Name
	}

	owner := metav1.GetControllerOf(&p)
	return owner != nil && owner.Kind == id.Kind && owner.Name == id.Name && o.UpdatesPodsOnDelete()
}

// hasStartedSince reports whether a pod was created since a time, or one of its containers has started since then.
func hasStartedSince(p corev1.Pod, since time.Time) bool {
	for _, c := range p.Status.ContainerStatuses {
		if c.State.Running != nil && !c.State.Running.StartedAt.Time.Before(since) {
			return true
		}
	}
	return !p.CreationTimestamp.Time.Before(since)
}
