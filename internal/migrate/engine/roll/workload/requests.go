package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// This file has the requests that a decision asks for.

const (
	// requestTimeout bounds the requests for one read or one change.
	requestTimeout = 30 * time.Second
	// concurrentRequests is enough to reach the client's rate limit over a slow network.
	concurrentRequests = 16
)

// A batch makes some requests at once.
type batch struct {
	ctx   context.Context
	group errgroup.Group

	mu       sync.Mutex
	failures map[string]error
}

func newBatch(ctx context.Context) *batch {
	b := &batch{ctx: ctx, failures: map[string]error{}}
	b.group.SetLimit(concurrentRequests)

	return b
}

// do makes a request about the object with a key.
func (b *batch) do(key string, request func(context.Context) error) {
	b.group.Go(func() error {
		ctx, cancel := context.WithTimeout(b.ctx, requestTimeout)
		defer cancel()

		if err := request(ctx); err != nil {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.failures[key] = err
		}
		return nil
	})
}

// wait returns the errors of the requests, by their keys.
func (b *batch) wait() map[string]error {
	_ = b.group.Wait() // do returns none
	return b.failures
}

// readAll adds the answers to some reads to the facts, as of the observation at a time.
func (w *Watch) readAll(ctx context.Context, reads map[read]bool, at time.Time) {
	b := newBatch(ctx)
	for r := range reads {
		b.do("", func(ctx context.Context) error {
			f := w.read(ctx, r)
			f.at = at

			b.mu.Lock()
			defer b.mu.Unlock()
			w.facts[r] = f
			return nil
		})
	}
	b.wait()
}

func (w *Watch) read(ctx context.Context, r read) (f fact) {
	switch r.kind {
	case readOwner:
		f.owner, f.err = w.reader.Owner(ctx, r.about)
	case readNamespace:
		f.namespace, f.err = w.reader.Namespace(ctx, r.about.Namespace)
	case readEvent:
		f.event, f.err = w.latestEvent(ctx, r.about.Namespace, r.uid)
	case readCronJobs:
		f.cronJobs, f.err = w.reader.CronJobs(ctx)
	case readNodes:
		f.nodes, f.err = w.listNodes(ctx)
	case readVolumes:
		f.volumes, f.err = w.listVolumes(ctx)
	case readTrial:
		f.next, f.running, f.err = w.readForTrial(ctx, r.about, r.pod)
	case readAdmission:
		f.next, f.err = w.nextPod(ctx, r.about, r.pod)
		if f.next != nil {
			f.admission, f.err = w.reader.Admit(ctx, f.next, r.pod)
		}
	}

	return f
}

func (w *Watch) listNodes(ctx context.Context) ([]corev1.Node, error) {
	list, err := w.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}

	return list.Items, nil
}

func (w *Watch) listVolumes(ctx context.Context) (found podmove.Volumes, _ error) {
	volumes, err := w.reader.Volumes(ctx)
	if err != nil || len(volumes) == 0 {
		return found, err
	}
	for n := range volumes {
		found.Add(&volumes[n])
	}

	nodes, err := w.listNodes(ctx)
	for n := range nodes {
		found.AddNode(&nodes[n])
	}

	return found, err
}

// nextPod returns the pod that an owner would create in place of one; nil if the owner, or a pod that it needs for that, is gone.
func (w *Watch) nextPod(ctx context.Context, ref health.Ref, pod string) (*corev1.Pod, error) {
	owner, err := w.reader.Owner(ctx, ref)
	if err != nil || owner.Gone {
		return nil, err
	}

	running := &corev1.Pod{Name: pod}
	if owner.NeedsRunningPod(pod) {
		running, err = w.Client.CoreV1().Pods(ref.Namespace).Get(ctx, pod, metav1.GetOptions{})
	}
	if err != nil {
		return nil, unlessGone(err)
	}

	return owner.NextPod(running), nil
}

// latestEvent returns the latest event about an object; zero if it has none.
func (w *Watch) latestEvent(ctx context.Context, namespace string, uid types.UID) (latest corev1.Event, _ error) {
	list, err := w.Client.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(uid)})
	if err != nil {
		return latest, fmt.Errorf("list the events of namespace %s: %w", namespace, err)
	}

	for _, e := range list.Items {
		// Within one second, a warning is the outcome of the other events.
		isLater := LastSeen(e).After(LastSeen(latest))
		if isLater || LastSeen(e).Equal(LastSeen(latest)) && e.Type == corev1.EventTypeWarning {
			latest = e
		}
	}

	return latest, nil
}

// LastSeen returns when an event last happened. Each of the two event APIs has its own fields for that.
func LastSeen(e corev1.Event) time.Time {
	switch {
	case e.Series != nil:
		return e.Series.LastObservedTime.Time
	case !e.LastTimestamp.IsZero():
		return e.LastTimestamp.Time
	}
	return e.EventTime.Time
}

// change makes the changes of a decision, and returns their errors by the pods' keys. The next decision repeats what has not happened.
func (w *Watch) change(ctx context.Context, d decision) map[string]error {
	b := newBatch(ctx)
	for _, r := range d.reclamations {
		b.do(r.pod.key(), func(ctx context.Context) error { return w.reclaim(ctx, r) })
	}
	for _, id := range d.deletions {
		b.do(id.key(), func(ctx context.Context) error { return w.deletePod(ctx, id) })
	}
	for _, id := range d.evictions {
		b.do(id.key(), func(ctx context.Context) error {
			if w.AllowsEviction != nil && !w.AllowsEviction(ctx, id.UID) {
				return nil
			}
			return unlessGone(w.evict(ctx, id))
		})
	}
	for _, r := range d.releases {
		b.do(r.pod.key(), func(ctx context.Context) error { return w.release(ctx, r) })
	}
	for _, p := range d.newTrials {
		b.do(idOf(p).key(), func(ctx context.Context) error { return w.createTrial(ctx, p) })
	}

	return b.wait()
}

// release makes the workload an owner that is no controller, so that the pod is still deleted with it.
func (w *Watch) release(ctx context.Context, r release) error {
	owners := []metav1.OwnerReference{r.owner}
	var replicaSet []byte
	for _, ref := range r.pod.references {
		if isController(ref) {
			replicaSet, _ = json.Marshal(ref) // cannot fail
		} else {
			owners = append(owners, ref)
		}
	}

	hash := health.HashLabel(r.pod.workload)

	return w.patchPod(ctx, r.pod.podID, map[string]any{
		"labels":          map[string]any{hash: nil, health.LabelReleased: r.pod.labels[hash]},
		"annotations":     map[string]any{health.LabelReleased: string(replicaSet)},
		"ownerReferences": owners,
	})
}

func isController(ref metav1.OwnerReference) bool { return ref.Controller != nil && *ref.Controller }

// reclaim makes a released pod what it was.
func (w *Watch) reclaim(ctx context.Context, r reclamation) error {
	if r.successor != (podID{}) {
		_ = w.removePod(ctx, r.successor) // otherwise the ReplicaSet chooses
	}

	// A pod can have only one controller, and another may have adopted it meanwhile.
	owners := []metav1.OwnerReference{*r.pod.releasedFrom}
	for _, ref := range r.pod.references {
		isWorkload := ref.Kind == r.pod.workload.Kind && ref.Name == r.pod.workload.Name
		if !isWorkload && !isController(ref) {
			owners = append(owners, ref)
		}
	}

	return w.patchPod(ctx, r.pod.podID, map[string]any{
		"labels":          map[string]any{health.HashLabel(r.pod.workload): r.pod.labels[health.LabelReleased], health.LabelReleased: nil},
		"annotations":     map[string]any{health.LabelReleased: nil},
		"ownerReferences": owners,
	})
}

// patchPod changes the metadata of a pod. The UID keeps the patch from another pod of the same name.
func (w *Watch) patchPod(ctx context.Context, id podID, metadata map[string]any) error {
	metadata["uid"] = id.UID
	patch, err := json.Marshal(map[string]any{"metadata": metadata})
	if err != nil {
		return err
	}

	_, err = w.Client.CoreV1().Pods(id.Namespace).Patch(ctx, id.Name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: "muster"})
	return unlessGone(err)
}

func (w *Watch) deletePod(ctx context.Context, id podID) error {
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(id.UID))}
	return unlessGone(w.Client.CoreV1().Pods(id.Namespace).Delete(ctx, id.Name, options))
}

func (w *Watch) evict(ctx context.Context, id podID) error {
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(id.UID))}
	return w.Client.PolicyV1().Evict(ctx, &policyv1.Eviction{Namespace: id.Namespace, Name: id.Name, DeleteOptions: &options})
}

// removePod evicts a pod that does not work. A budget may refuse that although the pod serves nobody, and then it is deleted.
func (w *Watch) removePod(ctx context.Context, id podID) error {
	err := w.evict(ctx, id)
	if !apierrors.IsTooManyRequests(err) {
		return unlessGone(err)
	}

	now, err := w.Client.CoreV1().Pods(id.Namespace).Get(ctx, id.Name, metav1.GetOptions{})
	if err != nil {
		return unlessGone(err)
	}
	if p := Summarize(now); p.works() {
		return fmt.Errorf("pod %s has become ready, and its PodDisruptionBudget allows no disruption", id.key())
	}

	return w.deletePod(ctx, id)
}

// unlessGone returns the error of a request for a pod, or nil if that pod no longer exists.
func unlessGone(err error) error {
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}

	return err
}
