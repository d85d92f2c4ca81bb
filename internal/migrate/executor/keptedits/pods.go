package keptedits

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// restartTimeout bounds the restart of one pod.
const restartTimeout = 5 * time.Minute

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
	case "ConfigMap", "Secret":
		return slices.Contains(sourcesOf(p.Spec), source{id.Kind, id.Name})
	case "ServiceAccount": // whose annotations a webhook may read
		return p.Spec.ServiceAccountName == id.Name
	}

	owner := metav1.GetControllerOf(&p)
	return owner != nil && owner.Kind == id.Kind && owner.Name == id.Name && o.UpdatesPodsOnDelete()
}

// A source is a ConfigMap or a Secret.
type source struct{ kind, name string }

// sourcesOf returns those of a pod's volumes and variables.
func sourcesOf(spec corev1.PodSpec) (all []source) {
	for _, v := range spec.Volumes {
		switch {
		case v.ConfigMap != nil:
			all = append(all, source{"ConfigMap", v.ConfigMap.Name})
		case v.Secret != nil:
			all = append(all, source{"Secret", v.Secret.SecretName})
		case v.Projected != nil:
			all = append(all, sourcesOfProjection(v.Projected)...)
		}
	}

	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		all = append(all, sourcesOfVariables(c)...)
	}
	return all
}

func sourcesOfProjection(volume *corev1.ProjectedVolumeSource) (all []source) {
	for _, from := range volume.Sources {
		switch {
		case from.ConfigMap != nil:
			all = append(all, source{"ConfigMap", from.ConfigMap.Name})
		case from.Secret != nil:
			all = append(all, source{"Secret", from.Secret.Name})
		}
	}
	return all
}

func sourcesOfVariables(c corev1.Container) (all []source) {
	for _, from := range c.EnvFrom {
		switch {
		case from.ConfigMapRef != nil:
			all = append(all, source{"ConfigMap", from.ConfigMapRef.Name})
		case from.SecretRef != nil:
			all = append(all, source{"Secret", from.SecretRef.Name})
		}
	}

	for _, variable := range c.Env {
		switch from := variable.ValueFrom; {
		case from == nil:
		case from.ConfigMapKeyRef != nil:
			all = append(all, source{"ConfigMap", from.ConfigMapKeyRef.Name})
		case from.SecretKeyRef != nil:
			all = append(all, source{"Secret", from.SecretKeyRef.Name})
		}
	}
	return all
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

// restartStalePods restarts the stale pods of each object that has its edits. An attempt gets a problem if that fails.
func (k keeper) restartStalePods(ctx context.Context, attempts []*attempt) {
	for _, a := range attempts {
		if !a.hasEdits || len(a.StalePods) == 0 {
			continue
		}

		if err := k.restartPodsOf(ctx, a); err != nil {
			a.problem = humanize.Line(err.Error())
		}
	}
}

func (k keeper) restartPodsOf(ctx context.Context, a *attempt) error {
	// The update may have begun a rollout, during which the number of ready pods says nothing about a restart.
	rollouts := k.env.Addons(k.step)
	rollouts.Optional = true
	if err := rollouts.Await(ctx, k.logf); err != nil {
		return err
	}

	for _, uid := range a.StalePods {
		if err := k.restart(ctx, a, uid); err != nil {
			return err
		}
	}

	a.StalePods = nil
	return k.record.write(ctx)
}

// restart evicts a pod, and waits until its controller has as many ready pods as before.
func (k keeper) restart(ctx context.Context, a *attempt, uid types.UID) error {
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()

	var evicted *corev1.Pod
	readyBefore := 0
	return k.env.Await(ctx, "a restart has failed", k.logf, func(ctx context.Context) (pending string, _ error) {
		pods, err := k.listPods(ctx, a.copies[0].Object.ID().Namespace)
		if err != nil {
			return "", err
		}
		p, exists := lists.Find(pods, func(p corev1.Pod) bool { return p.UID == uid })

		switch {
		case evicted != nil && (exists || countReadySiblings(*evicted, pods) < readyBefore):
			return "the successor of the pod " + nameOf(*evicted) + " is not ready", nil
		case !exists, p.DeletionTimestamp != nil:
			return "", nil
		case !comesBack(p):
			k.logf("the pod " + nameOf(p) + " started without your edit of " + a.Name + ", and nothing would start it again, so it stays")
			return "", nil
		}

		err = k.env.Kube.PolicyV1().Evict(ctx, &policyv1.Eviction{
			Namespace: p.Namespace, Name: p.Name,
			DeleteOptions: &metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(uid))},
		})
		switch {
		case apierrors.IsTooManyRequests(err):
			return "a disruption budget protects the pod " + nameOf(p), nil
		case err != nil:
			return "", fmt.Errorf("evict the pod %s: %w", nameOf(p), err)
		}

		k.logf("restarting the pod " + nameOf(p) + ", which started without your edit of " + a.Name)
		evicted, readyBefore = &p, countReadySiblings(p, pods)
		return "the successor of the pod " + nameOf(p) + " is not ready", nil
	})
}

func nameOf(p corev1.Pod) string { return p.Namespace + "/" + p.Name }

// comesBack reports whether a controller replaces a pod without a loss of its work.
func comesBack(p corev1.Pod) bool {
	owner := metav1.GetControllerOf(&p)
	return owner != nil && slices.Contains([]string{"DaemonSet", "ReplicaSet", "StatefulSet"}, owner.Kind)
}

// countReadySiblings counts the ready pods of a pod's controller. Of a DaemonSet, it counts only those on the pod's node.
func countReadySiblings(of corev1.Pod, pods []corev1.Pod) (ready int) {
	owner := metav1.GetControllerOf(&of)
	for _, p := range pods {
		other := metav1.GetControllerOf(&p)
		isSibling := other != nil && other.Kind == owner.Kind && other.Name == owner.Name
		isInItsPlace := owner.Kind != "DaemonSet" || p.Spec.NodeName == of.Spec.NodeName
		if isSibling && isInItsPlace && p.DeletionTimestamp == nil && health.IsReady(&p) {
			ready++
		}
	}
	return ready
}
