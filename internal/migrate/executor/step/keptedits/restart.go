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
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// restartTimeout bounds the restart of one pod.
const restartTimeout = 5 * time.Minute

// A restart is the eviction of a stale pod. It is stored before the eviction, and until the successor is ready.
type restart struct {
	Pod      string     `json:"pod"`
	UID      types.UID  `json:"uid"`
	Workload health.Ref `json:"workload"`
	// Node is set for a DaemonSet, whose successor has to be on the same node.
	Node string `json:"node,omitempty"`
	// ReadyBefore is how many pods its workload had ready.
	ReadyBefore int `json:"readyBefore"`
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

	for len(a.StalePods) > 0 {
		if err := k.restartNext(ctx, a); err != nil {
			return err
		}
	}

	return nil
}

// restartNext returns when one more stale pod has a ready successor, or needs none.
func (k keeper) restartNext(ctx context.Context, a *attempt) error {
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()

	return k.env.Await(ctx, "a restart has failed", k.logf, func(ctx context.Context) (pending string, _ error) {
		pods, err := k.listPods(ctx, a.copies[0].Object.ID().Namespace)
		if err != nil {
			return "", err
		}

		// A restart whose pod still runs has not happened yet.
		if r := a.Restart; r != nil && !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == r.UID && health.IsLive(&p) }) {
			return k.awaitSuccessor(ctx, a, pods)
		}

		p, exists := nextStalePod(a.StalePods, pods)
		switch {
		case !exists:
			a.StalePods, a.Restart = nil, nil
			return "", k.record.write(ctx)
		case !comesBack(p):
			k.logf("the pod " + nameOf(p) + " started without your edit of " + a.Name + ", and nothing would start it again, so it stays")
			return "", k.forget(ctx, a, p.UID)
		}

		return k.evict(ctx, a, p, pods)
	})
}

// nextStalePod prefers a pod that is not ready, which would hold the others up.
func nextStalePod(stale []types.UID, pods []corev1.Pod) (next corev1.Pod, exists bool) {
	for _, p := range pods {
		isStale := slices.Contains(stale, p.UID) && health.IsLive(&p)
		if isStale && (!exists || health.IsReady(&next) && !health.IsReady(&p)) {
			next, exists = p, true
		}
	}

	return next, exists
}

// evict evicts a pod if [workload.MayStop] allows that. It returns what is awaited next.
func (k keeper) evict(ctx context.Context, a *attempt, p corev1.Pod, pods []corev1.Pod) (pending string, _ error) {
	r := &restart{Pod: nameOf(p), UID: p.UID}
	_, r.Workload = health.OwnersOf(&p)
	if r.Workload.Is("DaemonSet") {
		r.Node = p.Spec.NodeName
	}

	// The successor has the same template and the same nodes, so it needs no trial.
	ready, unready := r.countPods(pods)
	isReady := health.IsReady(&p)
	reason, mayStop := workload.MayStop(workload.Case{Works: isReady, IsReady: isReady, IsTried: true, Limit: 1, Lacking: unready})
	if !mayStop {
		return "the pod " + r.Pod + " " + string(reason), nil
	}

	if a.Restart == nil || a.Restart.UID != r.UID {
		if err := reconcile.RecordStoppingPods(ctx, map[string]string{r.Pod: string(reason)}); err != nil {
			return "", err
		}
	}
	r.ReadyBefore, a.Restart = ready, r
	if err := k.record.write(ctx); err != nil {
		return "", err
	}

	err := k.env.Kube.PolicyV1().Evict(ctx, &policyv1.Eviction{
		Namespace: p.Namespace, Name: p.Name,
		DeleteOptions: &metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(p.UID))},
	})
	switch {
	case apierrors.IsTooManyRequests(err):
		return "a disruption budget protects the pod " + r.Pod, nil
	case err != nil:
		return "", fmt.Errorf("evict the pod %s: %w", r.Pod, err)
	}

	k.logf("restarting the pod " + r.Pod + ", which started without your edit of " + a.Name)
	return r.describeWait(), nil
}

// awaitSuccessor ends the restart when the evicted pod is gone, and its workload has as many ready pods as before.
func (k keeper) awaitSuccessor(ctx context.Context, a *attempt, pods []corev1.Pod) (pending string, _ error) {
	r := a.Restart
	ready, _ := r.countPods(pods)
	isGone := !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == r.UID })
	if isGone && ready >= r.ReadyBefore {
		return "", k.forget(ctx, a, r.UID)
	}

	// A node that has ended meanwhile gets no successor.
	if r.Node != "" {
		_, err := k.env.Kube.CoreV1().Nodes().Get(ctx, r.Node, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return "", k.forget(ctx, a, r.UID)
		}
	}

	return r.describeWait(), nil
}

func (r *restart) describeWait() string { return "the successor of the pod " + r.Pod + " is not ready" }

// forget records that a pod needs nothing more.
func (k keeper) forget(ctx context.Context, a *attempt, uid types.UID) error {
	a.StalePods, a.Restart = slices.DeleteFunc(a.StalePods, func(other types.UID) bool { return other == uid }), nil
	return k.record.write(ctx)
}

// countPods counts the workload's pods that have a node. Of a DaemonSet, it counts only those on the restarted pod's node.
func (r *restart) countPods(pods []corev1.Pod) (ready, unready int) {
	for _, p := range pods {
		_, of := health.OwnersOf(&p)
		isInItsPlace := p.Spec.NodeName != "" && (r.Node == "" || p.Spec.NodeName == r.Node)

		switch {
		case of != r.Workload || !isInItsPlace:
		case health.IsLive(&p) && health.IsReady(&p):
			ready++
		default:
			unready++
		}
	}

	return ready, unready
}

func nameOf(p corev1.Pod) string { return p.Namespace + "/" + p.Name }

// comesBack reports whether a controller replaces a pod without a loss of its work.
func comesBack(p corev1.Pod) bool {
	owner := metav1.GetControllerOf(&p)
	return owner != nil && slices.Contains([]string{"DaemonSet", "ReplicaSet", "StatefulSet"}, owner.Kind)
}
