// Package drain evicts the pods of a node through the eviction API, which honours
// PodDisruptionBudgets, and reports which pods blocked a drain that failed.
//
// It is a loop around one API call rather than kubectl's k8s.io/kubectl/pkg/drain,
// which pulls in 138 packages (kustomize and translations among them) and bounds
// neither client-go's own retries (a 429 with Retry-After is retried beneath its
// Timeout) nor the interval between attempts. It evicts the same pods as kops,
// which calls kubectl's with --force, --ignore-daemonsets and
// --delete-emptydir-data.
//
// It does not replace nodes. A pod without a controller, which nothing recreates,
// is evicted like any other once the [Pacer] lets it go.
//
// Invariants: a node cordoned by somebody else is never uncordoned here; Node
// returns nil only if no pod that it has to evict is left, the node is gone, or the pods that
// are left were evicted from an unreachable node and their grace period has ended.
package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/timing"
)

// Config configures a drain.
type Config struct {
	// Client calls the cluster's API. Required.
	Client typed.Client
	// Timeout bounds the whole drain, pods' grace periods included. Default 15
	// minutes, as in kOps.
	Timeout time.Duration
	// Began is when the first attempt at this drain began, from which its error counts the time. Default: the error names Timeout.
	Began time.Time
	// RetryInterval is the pause before a refused eviction is retried, and between
	// polls of whether a pod or the node still exists. Default 5 seconds, as in
	// kubectl.
	RetryInterval time.Duration
	// OnWait is called right before the drain logs what it waits for, with that line and the pod that it names. The line is empty
	// while the drain rests. Default none.
	OnWait func(line string, first BlockedPod)
	// Pacer decides when each pod is evicted. Default: all at once.
	Pacer Pacer
	// Leaves selects pods that stay on the node, for a later drain. Default: none do.
	Leaves func(*corev1.Pod) bool
	// Traffic lets load balancers delay the drain. Default: they do not.
	Traffic Traffic
	// Throttle spreads the requests of many drains over time. Default: none waits.
	Throttle Throttle
}

// Traffic is what a drain does for the load balancers that still need its node.
type Traffic struct {
	// KeepsNode leaves the node in the load balancers of Services, until the caller calls [Exclude].
	KeepsNode bool
	// AwaitEviction returns when a pod whose turn has come may be evicted. It is called concurrently, and may be nil.
	AwaitEviction func(context.Context, *corev1.Pod) error
}

// A Pacer decides when the pods of one drain are evicted.
type Pacer interface {
	// Announce is told which pods the cordoned node has.
	Announce(pods []corev1.Pod)
	// AwaitTurn returns when a pod may be evicted. It is called concurrently, before each attempt.
	AwaitTurn(ctx context.Context, pod *corev1.Pod) error
	// IsResting reports whether no turn is going to come for a while, and the pacer watches the node and reports the wait meanwhile.
	IsResting() bool
}

// DefaultRetryInterval is the default of [Config.RetryInterval].
const DefaultRetryInterval = 5 * time.Second

const (
	defaultTimeout = 15 * time.Minute
	// progressInterval is how often a waiting drain reports what it waits for.
	progressInterval = 30 * time.Second
	// diagnosisTimeout bounds listing what blocked, after the drain's own deadline.
	diagnosisTimeout = 10 * time.Second
)

// errNodeGone cancels a drain whose node no longer exists.
var errNodeGone = errors.New("the node is gone")

// Node cordons a node and evicts its pods, except static pods and those of DaemonSets. A node that does not exist, or
// disappears meanwhile, counts as drained. log receives progress one line at a time, never concurrently. A drain that
// did not complete returns a [*BlockedError].
func Node(ctx context.Context, c Config, name string, log func(line string)) error {
	c.Timeout, c.RetryInterval = cmp.Or(c.Timeout, defaultTimeout), cmp.Or(c.RetryInterval, DefaultRetryInterval)
	within, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch err := cordon(within, c.Client, name, !c.Traffic.KeepsNode); {
	case apierrors.IsNotFound(err):
		log("node " + name + " no longer exists; nothing to drain")
		return nil
	case err != nil:
		return err
	}
	draining, stopDraining := context.WithCancelCause(within)
	d := &drainer{Config: c, node: name, log: log}
	var watcher sync.WaitGroup
	watcher.Go(func() { d.watchNode(draining, stopDraining) })
	err := d.evictAll(draining)
	stopDraining(nil)
	watcher.Wait()
	switch {
	case err == nil:
		return nil
	case errors.Is(context.Cause(draining), errNodeGone):
		log("node " + name + " was deleted during the drain; nothing left to drain")
		return nil
	case ctx.Err() != nil:
		err = ctx.Err()
	case within.Err() != nil && !c.Began.IsZero():
		err = fmt.Errorf("timed out after %s", humanize.Duration(time.Since(c.Began).Truncate(time.Second)))
	case within.Err() != nil:
		err = fmt.Errorf("timed out after %s", humanize.Duration(c.Timeout))
	}
	// ctx may be over; what blocked is worth listing all the same.
	diagnosis, stop := context.WithTimeout(context.WithoutCancel(ctx), diagnosisTimeout)
	defer stop()
	remaining, listErr := d.listRemainingPods(diagnosis, func(string) bool { return true })
	if listErr != nil {
		err = fmt.Errorf("%w (the remaining pods are unknown: %w)", err, listErr)
	}
	return &BlockedError{Node: name, Pods: remaining, Err: err}
}

// drainer is one drain in progress.
type drainer struct {
	Config
	node string
	// unreachable is true while the node's kubelet does not report.
	unreachable atomic.Bool
	// refusedIn has the namespaces in which an eviction was refused.
	refusedIn sync.Map

	mu  sync.Mutex // serializes calls of log from the pods' goroutines
	log func(string)
}

func (d *drainer) logf(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log(fmt.Sprintf(format, args...))
}

func (d *drainer) listEvictablePods(ctx context.Context) ([]corev1.Pod, error) {
	pods, err := Pods(ctx, d.Client, d.node)
	stays := func(p corev1.Pod) bool { return !health.IsEvictable(&p) || d.Leaves != nil && d.Leaves(&p) }

	return slices.DeleteFunc(pods, stays), err
}

// evictAll evicts the pods in parallel, each when its turn has come, and waits until they are gone.
func (d *drainer) evictAll(ctx context.Context) error {
	pods, err := d.listEvictablePods(ctx)
	if err != nil {
		return err
	}

	if d.Pacer != nil {
		d.Pacer.Announce(pods)
	}

	// An eviction that fails for good ends the wait of the others.
	evictions, waits := errgroup.WithContext(ctx)
	for _, p := range pods {
		evictions.Go(func() error { return d.evictPod(ctx, waits, p) })
	}
	if err := evictions.Wait(); err != nil {
		return err
	}

	return d.awaitDeletion(ctx, pods)
}

func (d *drainer) awaitTurn(ctx context.Context, p *corev1.Pod) error {
	if d.Pacer == nil {
		return nil
	}
	return d.Pacer.AwaitTurn(ctx, p)
}

// awaitAttempt returns when a pod's eviction may be sent.
func (d *drainer) awaitAttempt(ctx context.Context, p *corev1.Pod, isFirst bool) error {
	if err := d.awaitTurn(ctx, p); err != nil {
		return err
	}
	if isFirst && d.Traffic.AwaitEviction != nil {
		if err := d.Traffic.AwaitEviction(ctx, p); err != nil {
			return err
		}
	}

	limiter := d.Throttle.polls // a budget may refuse it for long
	if isFirst {
		limiter = d.Throttle.evictions
	}
	if err := await(ctx, limiter); err != nil {
		return err
	}

	return d.awaitTurn(ctx, p) // its successor may have failed meanwhile
}

// evictPod retries until the eviction is accepted or the pod is gone. Calls that the API server does not answer are retried.
// Canceling waits ends only the time between two calls.
func (d *drainer) evictPod(ctx, waits context.Context, p corev1.Pod) error {
	for isFirst := true; ; isFirst = false {
		if err := d.awaitAttempt(waits, &p, isFirst); err != nil {
			return err
		}
		if owner, _ := health.OwnersOf(&p); isFirst && owner.Name == "" && !health.IsMusters(&p) {
			d.logf("pod %s/%s has no controller, so it will not be recreated after its eviction", p.Namespace, p.Name)
		}

		err := d.Client.PolicyV1().Evict(ctx, &policyv1.Eviction{
			Namespace: p.Namespace, Name: p.Name,
			DeleteOptions: &metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(p.UID))},
		})
		switch {
		case err == nil, apierrors.IsNotFound(err):
			return nil
		case !isRetryable(err):
			return fmt.Errorf("evict %s/%s: %w", p.Namespace, p.Name, err)
		}

		d.refusedIn.Store(p.Namespace, true)
		now, err := d.Client.CoreV1().Pods(p.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) || err == nil && now.UID != p.UID {
			return nil
		}
		select {
		case <-time.After(d.RetryInterval):
		case <-waits.Done():
			return waits.Err()
		}
	}
}

// awaitDeletion waits until evicted pods are gone, with one request a round however many they are. A pod recreated under the
// same name, as a StatefulSet does, is a different one: UIDs are compared.
func (d *drainer) awaitDeletion(ctx context.Context, evicted []corev1.Pod) error {
	var lastErr error
	for pause := d.RetryInterval / 5; ; pause = min(2*pause, d.RetryInterval) {
		present, err := Pods(ctx, d.Client, d.node)
		if ctx.Err() == nil {
			lastErr = err
		}
		evicted = slices.DeleteFunc(evicted, func(p corev1.Pod) bool {
			left := err != nil || slices.ContainsFunc(present, func(q corev1.Pod) bool {
				return q.Namespace == p.Namespace && q.Name == p.Name && q.UID == p.UID && !d.isAbandoned(q)
			})
			if !left {
				d.logf("evicted %s/%s", p.Namespace, p.Name)
			}
			return !left
		})
		if len(evicted) == 0 {
			return nil
		}
		if timing.Sleep(ctx, pause) != nil || await(ctx, d.Throttle.polls) != nil {
			return errors.Join(ctx.Err(), lastErr)
		}
	}
}

// isAbandoned reports whether a pod's grace period has ended on a node whose kubelet is unreachable. Nobody will confirm
// that it has stopped, so it would stay Terminating for as long as its instance exists.
func (d *drainer) isAbandoned(p corev1.Pod) bool {
	return d.unreachable.Load() && p.DeletionTimestamp != nil && time.Now().After(p.DeletionTimestamp.Time)
}

// isRetryable reports whether a failed eviction may succeed later: there was no
// answer, a budget allows no disruption now, the pod changed meanwhile, or its
// namespace is terminating, which removes the pod.
func isRetryable(err error) bool {
	var status apierrors.APIStatus
	if !errors.As(err, &status) || apierrors.IsServiceUnavailable(err) || apierrors.IsServerTimeout(err) || apierrors.IsTimeout(err) {
		return true
	}
	return apierrors.IsTooManyRequests(err) || apierrors.IsConflict(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}

// watchNode cancels the drain once the node is gone, and reports every
// [progressInterval] what the drain waits for.
func (d *drainer) watchNode(ctx context.Context, cancel context.CancelCauseFunc) {
	reported, isReported := time.Now(), false
	for range timing.Ticks(ctx, d.RetryInterval) {
		if d.Pacer != nil && d.Pacer.IsResting() {
			if isReported && d.OnWait != nil {
				d.OnWait("", BlockedPod{})
			}
			reported, isReported = time.Now(), false
			continue
		}

		if await(ctx, d.Throttle.polls) != nil {
			return
		}

		node, err := d.Client.CoreV1().Nodes().Get(ctx, d.node, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			cancel(errNodeGone)
			return
		}
		d.unreachable.Store(err == nil && slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown
		}))
		if time.Since(reported) < progressInterval || await(ctx, d.Throttle.polls) != nil {
			continue
		}
		reported, isReported = time.Now(), true
		if remaining, err := d.listRemainingPods(ctx, d.wasRefusedIn); err == nil && len(remaining) > 0 {
			line := fmt.Sprintf("node %s still has %s to evict, such as %s", d.node, humanize.Count(len(remaining), "pod"), remaining[0])
			if d.OnWait != nil {
				d.OnWait(line, remaining[0])
			}
			d.logf("%s", line)
		}
	}
}

// Pods lists all pods on a node, including static ones and those of DaemonSets.
func Pods(ctx context.Context, client typed.Client, node string) ([]corev1.Pod, error) {
	list, err := client.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String(),
	})
	if err != nil {
		return nil, fmt.Errorf("list pods of node %s: %w", node, err)
	}
	return list.Items, nil
}
