package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
)

const (
	// schedulingTimeout bounds how long the other nodes are closed for the pods of one old node.
	schedulingTimeout = 2 * time.Minute
	// schedulingPoll is short, since no other pod can be scheduled on those nodes meanwhile.
	schedulingPoll = time.Second
)

// PutBack returns the pods that are stuck to the nodes from which they were evicted. It goes by the latest observation, in which those
// nodes have to be schedulable again. It returns the workloads that are on their way, and later observations show whether they arrive.
//
// A pod without a node needs no help. One that is stuck on another node is deleted, and the scheduler would choose that node again for
// its successor. So all other nodes have a taint until the successor has been scheduled.
func (w *Watch) PutBack(ctx context.Context) (workloads []string, err error) {
	if err := w.lock(ctx); err != nil {
		return nil, err
	}
	defer w.unlock()

	moves := map[string]*move{} // by their destinations
	for _, a := range w.sortedAccounts() {
		homes := w.homesOf(a)
		if !a.absence.Stuck || len(homes) == 0 {
			continue
		}
		workloads = append(workloads, a.Workload.String())
		a.wait = wait{returning: true}

		for _, p := range w.seen.byOwner[a.Owner] {
			isSuccessor := !a.settled[p.podID] || w.seen.nodes[p.node].new
			if !isSuccessor || !p.isLive() || p.up || p.node == "" || slices.Contains(homes, p.node) {
				continue
			}
			key := strings.Join(homes, " ")
			if moves[key] == nil {
				moves[key] = &move{homes: homes}
			}
			moves[key].pods = append(moves[key].pods, p)
		}
	}
	if len(moves) == 0 {
		return workloads, nil
	}

	w.fenced, w.unsaved = true, true
	if err := w.save(ctx); err != nil {
		return workloads, err
	}
	for _, key := range slices.Sorted(maps.Keys(moves)) {
		err = errors.Join(err, w.move(ctx, moves[key]))
	}

	// The taints have to go even if time has run out.
	opening, cancel := context.WithTimeout(context.WithoutCancel(ctx), schedulingTimeout)
	defer cancel()
	return workloads, errors.Join(err, w.fence(opening, nil), w.save(opening))
}

// A move is some pods that go back to the same nodes.
type move struct {
	homes []string
	pods  []*observedPod
}

// homesOf returns the nodes to which an owner's missing pods can return: those that they came from, or else any old node.
func (w *Watch) homesOf(a *account) []string {
	isOpen := func(name string) bool { return w.seen.nodes[name].old && !w.seen.nodes[name].cordoned }

	var homes []string
	for _, e := range a.missing(w.seen) {
		if isOpen(e.Node) {
			homes = append(homes, e.Node)
		}
	}
	if len(homes) == 0 {
		for name := range w.seen.nodes {
			if isOpen(name) {
				homes = append(homes, name)
			}
		}
	}
	slices.Sort(homes)
	return slices.Compact(homes)
}

// move deletes some pods while only their homes are open, and waits until their successors have been scheduled.
func (w *Watch) move(ctx context.Context, m *move) error {
	w.Log(fmt.Sprintf("putting %s back on %s; other nodes take no new pods meanwhile", humanize.Count(len(m.pods), "pod"), describeNodes(m.homes)))
	if err := w.fence(ctx, m.homes); err != nil {
		return err
	}

	var errs []error
	var deleted []*observedPod
	for _, p := range m.pods {
		if err := w.deletePod(ctx, p.podID); err != nil {
			errs = append(errs, err)
		} else {
			deleted = append(deleted, p)
		}
	}

	// The next observation tells what has become of a pod that is not scheduled in time.
	ctx, cancel := context.WithTimeout(ctx, schedulingTimeout)
	defer cancel()
	for !w.areRescheduled(ctx, m.homes, deleted) && ctx.Err() == nil {
		select {
		case <-time.After(schedulingPoll):
		case <-ctx.Done():
		}
	}
	return errors.Join(errs...)
}

func describeNodes(names []string) string {
	if len(names) > 2 {
		return fmt.Sprintf("%s old nodes", humanize.Thousands(len(names)))
	}
	return "node " + strings.Join(names, " and node ")
}

// deletePod evicts a pod that does not work. A budget may refuse that although the pod serves nobody, and then it is deleted.
func (w *Watch) deletePod(ctx context.Context, id podID) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(id.UID))}

	err := w.Client.PolicyV1().Evict(ctx, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: id.Namespace, Name: id.Name}, DeleteOptions: &options})
	if apierrors.IsTooManyRequests(err) {
		err = w.deleteUnlessReady(ctx, id, options)
	}
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return fmt.Errorf("delete pod %s/%s: %w", id.Namespace, id.Name, err)
	}
	return nil
}

func (w *Watch) deleteUnlessReady(ctx context.Context, id podID, options metav1.DeleteOptions) error {
	pods := w.Client.CoreV1().Pods(id.Namespace)
	now, err := pods.Get(ctx, id.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if p := Summarize(now); p.ready && p.trouble.kind != crashing {
		return errors.New("it has become ready, and its PodDisruptionBudget allows no disruption")
	}
	return pods.Delete(ctx, id.Name, options)
}

// areRescheduled reports whether the homes have got a new pod for each deleted one.
func (w *Watch) areRescheduled(ctx context.Context, homes []string, deleted []*observedPod) bool {
	lacking := map[Ref]int{}
	for _, p := range deleted {
		lacking[p.owner]++
	}

	for _, home := range homes {
		pods, err := drain.Pods(ctx, w.Client, home)
		if err != nil {
			return false
		}
		for _, pod := range pods {
			if p := Summarize(&pod); p.isLive() && w.seen.pods[p.podID] == nil {
				lacking[p.owner]--
			}
		}
	}

	for _, n := range lacking {
		if n > 0 {
			return false
		}
	}
	return true
}

// fence closes all schedulable nodes but some to new pods. Without any, it opens all nodes again.
func (w *Watch) fence(ctx context.Context, except []string) error {
	nodes, err := w.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}

	var errs []error
	for _, n := range nodes.Items {
		closed := len(except) > 0 && !slices.Contains(except, n.Name) && !n.Spec.Unschedulable
		if closed != drain.IsClosed(&n) {
			errs = append(errs, w.setClosed(ctx, n, closed))
		}
	}
	if err := errors.Join(errs...); err != nil || len(except) > 0 {
		return err
	}

	w.fenced, w.unsaved = false, true
	return nil
}

func (w *Watch) setClosed(ctx context.Context, n corev1.Node, closed bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return drain.MarkClosed(ctx, w.Client, n.Name, closed)
}
