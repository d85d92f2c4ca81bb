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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// A pod that was evicted, and whose successor is stuck on a new node, is put back as a last resort. The successor is deleted, and the
// scheduler would choose that node again for the next. So the nodes that it must avoid have a taint until it has been scheduled.

// A putBack is some stuck pods, and the nodes that their successors must avoid.
type putBack struct {
	pods  []*observedPod
	avoid []string
}

// attempt says which nodes are closed to put a workload's pods back.
type attempt int

const (
	notYet attempt = iota
	// avoidNewNodes is enough for most pods, and leaves the old nodes open to the rest of the cluster.
	avoidNewNodes
	// avoidAllOthers is for a pod that needs something of its own node, such as an image that has left its registry.
	avoidAllOthers
)

// planPutBacks returns what to put back of the workloads that are stuck, and records that in attempts. Both are by name. It goes by an observation in which
// their old nodes are open again. It is a pure function.
func planPutBacks(l *ledger, o *observation, stuck map[string]bool, attempts map[string]attempt) (all []putBack) {
	byNodes := map[string]*putBack{}
	for _, e := range l.Entries {
		name := e.Workload.String()
		if !stuck[name] {
			continue
		}

		homes, before := o.homesOf(e), attempts[name]
		for _, m := range e.Moves {
			s := o.inPlace(m.Successor)
			isStartingElsewhere := m.State == starting && s != nil && s.node != "" && !homes[s.node]
			if !isStartingElsewhere || len(homes) == 0 || o.nodes[s.node].old && !m.Troubled {
				continue
			}

			// The old node would ask the registry too.
			isHopeless := s.trouble.byPull && s.pullsAlways
			hasRecovered := s.ready && s.hasOutlastedLastRun(o.now)

			next := avoidNewNodes
			if s.trouble.byPull || o.nodes[s.node].old {
				next = avoidAllOthers
			}
			if isHopeless || hasRecovered || next <= before {
				continue
			}
			attempts[name] = max(attempts[name], next)

			avoid := o.nodesToAvoid(next, homes)
			key := strings.Join(avoid, " ")
			if byNodes[key] == nil {
				byNodes[key] = &putBack{avoid: avoid}
			}
			byNodes[key].pods = append(byNodes[key].pods, s)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(byNodes)) {
		all = append(all, *byNodes[key])
	}

	return all
}

// putBackCrashing puts back some pods while the roll goes on. It fails only if nodes stay closed: a pod that goes on crashing stops the roll
// anyway, with a better reason.
func (w *Watch) putBackCrashing(ctx context.Context, pods []*observedPod) error {
	if len(pods) == 0 {
		return nil
	}

	err := w.putBack(ctx, putBack{pods: pods, avoid: w.seen.nodesToAvoid(avoidNewNodes, nil)})
	if err != nil && !w.ledger.NodesClosed {
		w.Log("could not put a pod back: " + humanize.Line(err.Error()))
		return nil
	}

	return err
}

// homesOf returns the nodes to which a workload's missing pods can return: those that they came from, or else any old node.
func (o *observation) homesOf(e *entry) map[string]bool {
	isOpen := func(name string) bool { return o.nodes[name].old && !o.nodes[name].cordoned }

	homes := map[string]bool{}
	for _, m := range e.Moves {
		if m.State.isMissing() && isOpen(m.Node) {
			homes[m.Node] = true
		}
	}
	if len(homes) > 0 {
		return homes
	}

	for name := range o.nodes {
		if isOpen(name) {
			homes[name] = true
		}
	}

	return homes
}

func (o *observation) nodesToAvoid(a attempt, homes map[string]bool) (names []string) {
	for name, n := range o.nodes {
		isAvoided := n.new || n.old && a == avoidAllOthers
		if isAvoided && !homes[name] && !n.cordoned {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	return names
}

// putBack deletes some pods while the nodes that they must avoid are closed, and opens those as soon as the scheduler has answered.
func (w *Watch) putBack(ctx context.Context, p putBack) (err error) {
	closed := w.ledger.clone()
	closed.NodesClosed = true
	for _, e := range closed.Entries {
		for _, m := range e.Moves {
			if slices.Contains(p.pods, w.seen.pods[m.Successor]) {
				m.clock = clock{} // the next successor gets its own time
			}
		}
	}
	if err := w.save(ctx, closed); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.openNodes(context.WithoutCancel(ctx))) }()

	w.Log(fmt.Sprintf("putting %s back on old nodes; %s closed to new pods for a moment",
		humanize.Count(len(p.pods), "pod"), describeClosed(p.avoid)))
	if err := w.markClosed(ctx, p.avoid, true); err != nil {
		return err
	}

	b := newBatch(ctx)
	for _, pod := range p.pods {
		b.do(pod.key(), func(ctx context.Context) error { return w.removePod(ctx, pod.podID) })
	}
	failures := b.wait()

	deleted := slices.DeleteFunc(slices.Clone(p.pods), func(pod *observedPod) bool { return failures[pod.key()] != nil })
	w.awaitScheduler(ctx, deleted)

	return firstFailure("delete pod", failures)
}

func describeClosed(nodes []string) string {
	if len(nodes) == 1 {
		return "node " + nodes[0] + " is"
	}

	return humanize.Count(len(nodes), "node") + " are"
}

const (
	// schedulingPoll is short, since no other pod can be scheduled on the closed nodes meanwhile.
	schedulingPoll = time.Second
	// longestShutdown bounds the wait for a deleted pod, before whose end a StatefulSet creates no other.
	longestShutdown = 5 * time.Minute
)

// awaitScheduler returns when the scheduler has placed or refused a new pod for each deleted one. The next observation tells what has
// become of them.
func (w *Watch) awaitScheduler(ctx context.Context, deleted []*observedPod) {
	ctx, cancel := context.WithTimeout(ctx, longestShutdown)
	defer cancel()

	for quietSince := time.Now(); time.Since(quietSince) < creationGrace && sleep(ctx, schedulingPoll) == nil; {
		answered, terminates := w.checkScheduler(ctx, deleted)
		if answered {
			return
		}
		if terminates {
			quietSince = time.Now()
		}
	}
}

// checkScheduler reports whether each deleted pod has a successor that the scheduler has looked at, and whether one of them still terminates.
func (w *Watch) checkScheduler(ctx context.Context, deleted []*observedPod) (answered, terminates bool) {
	lacking, namespaces, isDeleted := map[health.Ref]int{}, map[string]bool{}, map[podID]bool{}
	for _, p := range deleted {
		lacking[p.owner]++
		namespaces[p.Namespace], isDeleted[p.podID] = true, true
	}

	for namespace := range namespaces {
		list, err := w.Client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return false, false
		}

		for n := range list.Items {
			p := Summarize(&list.Items[n])
			isNew := p.live && w.seen.pods[p.podID] == nil
			if isNew && (p.node != "" || p.trouble.kind == unschedulable) {
				lacking[p.owner]--
			}
			terminates = terminates || isDeleted[p.podID]
		}
	}

	for _, n := range lacking {
		if n > 0 {
			return false, terminates
		}
	}

	return true, terminates
}

// openTimeout bounds the attempts to open the nodes again.
const openTimeout = 5 * time.Minute

// openNodes removes the taint from all nodes. A node that keeps it takes no pods, so it tries again until that has worked.
func (w *Watch) openNodes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()

	err := w.openNodesOnce(ctx)
	for err != nil && !retry.IsPermanent(err) && sleep(ctx, schedulingPoll) == nil {
		err = w.openNodesOnce(ctx)
	}
	if err != nil {
		return fmt.Errorf("remove the taint %s: %w", drain.ClosedTaint, err)
	}

	open := w.ledger.clone()
	open.NodesClosed = false

	return w.save(ctx, open)
}

func (w *Watch) openNodesOnce(ctx context.Context) error {
	listing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	nodes, err := w.listNodes(listing)
	if err != nil {
		return err
	}

	var closed []string
	for _, n := range slices.DeleteFunc(nodes, func(n corev1.Node) bool { return !drain.IsClosed(&n) }) {
		closed = append(closed, n.Name)
	}

	return w.markClosed(ctx, closed, false)
}

func (w *Watch) markClosed(ctx context.Context, nodes []string, closed bool) error {
	b := newBatch(ctx)
	for _, name := range nodes {
		b.do(name, func(ctx context.Context) error { return drain.MarkClosed(ctx, w.Client, name, closed) })
	}

	return firstFailure("change node", b.wait())
}

// firstFailure returns the error of a batch; nil if all of it has succeeded.
func firstFailure(operation string, failures map[string]error) error {
	if len(failures) == 0 {
		return nil
	}

	first := slices.Min(slices.Collect(maps.Keys(failures)))
	return fmt.Errorf("%s %s: %w", operation, first, failures[first])
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
