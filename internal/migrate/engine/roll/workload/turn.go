package workload

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// A Drain is the eviction of one node's pods, for as long as the roll tries it.
type Drain struct {
	watch *Watch
	*nodeDrain
}

// nodeDrain is guarded by the watch's mutex.
type nodeDrain struct {
	node string
	// waiting are the pods whose turn has not come, as of the time listed.
	waiting []podID
	listed  time.Time
	// allowed are those whose turn has come, and is not stored yet. turns then receives them; it has room for all.
	allowed []podID
	turns   chan podID
	// heldUp is the last time at which a pod on the node had to wait for an evicted pod of its workload.
	heldUp time.Time
}

// BeginDrain registers the drain of a node. The caller calls [Drain.End].
func (w *Watch) BeginDrain(ctx context.Context, node string) (Drain, error) {
	if err := w.lock(ctx); err != nil {
		return Drain{}, err
	}
	defer w.unlock()

	d := &nodeDrain{node: node}
	w.drains = append(w.drains, d)
	return Drain{w, d}, nil
}

// End tells the watch that the drain evicts no more pods.
func (d Drain) End() {
	d.watch.busy <- struct{}{}
	defer d.watch.unlock()
	d.watch.drains = slices.DeleteFunc(d.watch.drains, func(other *nodeDrain) bool { return other == d.nodeDrain })
}

// HeldUp returns the last time at which the drain had to wait for evicted pods to come back; zero if it never had to. The watch has a
// deadline for those, so that time need not count against the drain's own.
func (d Drain) HeldUp() time.Time {
	d.watch.busy <- struct{}{}
	defer d.watch.unlock()
	return d.heldUp
}

// Pace calls evict for each pod when its turn has come. It returns when it has done so for all of them, or ctx has ended.
func (d Drain) Pace(ctx context.Context, pods []corev1.Pod, evict func(corev1.Pod)) error {
	byID, turns := map[podID]corev1.Pod{}, make(chan podID, len(pods))
	var waiting []podID
	for _, p := range pods {
		if summary := Summarize(&p); summary.unwatched || !summary.isLive() {
			evict(p)
			continue
		}
		byID[idOf(&p)], waiting = p, append(waiting, idOf(&p))
	}

	if err := d.watch.lock(ctx); err != nil {
		return err
	}
	d.waiting, d.listed, d.allowed, d.turns = waiting, time.Now(), nil, turns
	_ = d.watch.giveTurns(ctx) // the next observation tries again, and reports the error
	d.watch.unlock()

	for range len(byID) {
		select {
		case id := <-turns:
			evict(byID[id])
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (w *Watch) isDraining(node string) bool {
	return slices.ContainsFunc(w.drains, func(d *nodeDrain) bool { return d.node == node })
}

// giveTurns decides by the latest observation which waiting pods may be evicted, stores that, and then tells their drains.
func (w *Watch) giveTurns(ctx context.Context) error {
	if !w.loaded {
		return nil
	}

	q := queue{Watch: w, holders: map[Ref]map[string]bool{}, begun: map[string]bool{}}
	for _, a := range w.accounts {
		for _, e := range a.Evictions {
			if !a.hasOnlyRebounds(w.seen) || !w.waitsForRebound(e.Node) {
				q.hold(a.Workload, e.Node)
			}
			q.begun[e.Node] = true
		}
	}
	for _, d := range w.drains {
		q.advance(ctx, d)
		w.noteHoldUp(d)
	}

	if err := w.save(ctx); err != nil {
		return err
	}
	for _, d := range w.drains {
		for _, id := range d.allowed {
			d.turns <- id
		}
		d.allowed = nil
	}
	return nil
}

// A queue gives out the turns of one observation, to the drains in the order in which they began.
type queue struct {
	*Watch
	// holders has, by workload, the nodes that have an eviction of it under way, or that are next in line for one.
	holders map[Ref]map[string]bool
	// begun has the nodes with an eviction under way.
	begun map[string]bool
}

func (q queue) hold(workload Ref, node string) {
	if q.holders[workload] == nil {
		q.holders[workload] = map[string]bool{}
	}
	q.holders[workload][node] = true
}

func (q queue) isHeldByAnother(workload Ref, node string) bool {
	holders := q.holders[workload]
	return len(holders) > 1 || len(holders) == 1 && !holders[node]
}

// advance allows the evictions of a drain whose turn has come.
func (q queue) advance(ctx context.Context, d *nodeDrain) {
	if q.mustWaitAsAWhole(d) {
		return
	}

	var waiting, ownerless []podID
	for _, id := range d.waiting {
		p := q.seen.pods[id]
		switch {
		case p == nil && q.seen.began.Before(d.listed): // it is newer than the observation
			waiting = append(waiting, id)
		case p != nil && !p.hasOwner():
			ownerless = append(ownerless, id)
		case p == nil || q.tryAllow(ctx, d, p):
			d.allowed = append(d.allowed, id)
		default:
			waiting = append(waiting, id)
		}
	}

	// Nothing brings back a pod without an owner, so it stays for as long as the node may be opened again.
	if len(waiting) > 0 || q.keepsNode(d.node) {
		d.waiting = append(waiting, ownerless...)
		return
	}
	for _, id := range ownerless {
		q.giveUp(q.seen.pods[id].workload, withoutController)
	}
	d.waiting, d.allowed = nil, append(d.allowed, ownerless...)
}

// mustWaitAsAWhole reports whether a node that is replaced only after its termination has to wait before its first eviction. Its pods
// may have nowhere to go until then, so two such nodes that each held a turn that the other needs would wait forever.
func (q queue) mustWaitAsAWhole(d *nodeDrain) bool {
	if !q.seen.nodes[d.node].replacedLater || q.begun[d.node] {
		return false
	}
	for _, id := range d.waiting {
		p := q.seen.pods[id]
		if p != nil && q.needsTurn(p) && q.isHeldByAnother(p.workload, d.node) {
			return true
		}
	}
	return false
}

// needsTurn reports whether a pod would be the canary of its owner.
func (q queue) needsTurn(p *observedPod) bool {
	return p.hasOwner() && p.ready && !q.seen.proven[p.owner] && !q.abandoned[p.owner] && !q.Ignores(p.Namespace, p.Name)
}

// tryAllow reports whether a pod that has an owner may be evicted now, and if so records that.
func (q queue) tryAllow(ctx context.Context, d *nodeDrain, p *observedPod) bool {
	a := q.accounts[p.owner]
	switch {
	case !p.ready, p.rebounded, q.abandoned[p.owner], a != nil && a.hasAllowed(p.podID):
		return true
	case q.Ignores(p.Namespace, p.Name):
		q.giveUp(p.workload, ignoredByOperator)
		return true
	case !p.up: // it will soon be known whether it works
		return false
	case a != nil && a.absence.Stuck && a.absence.Needs == roll.NeedsTime:
		return false
	}

	if q.needsTurn(p) && !q.isNextInLine(d, p) {
		if !q.isHeldByAnother(p.workload, d.node) {
			q.hold(p.workload, d.node)
		}
		return false
	}

	a = q.accountOf(p.Pod)
	a.allow(p, q.seen)
	if !p.owner.isBuiltIn() && a.Generation == 0 {
		state, _ := q.owners.read(ctx, p.owner) // without it, a change of the spec does not count as scaling down
		a.Generation = state.generation
	}
	q.hold(p.workload, d.node)
	q.unsaved = true
	return true
}

// nodelessGrace is how long a canary must have been without a node before another pod follows it. An autoscaler reacts within that time.
const nodelessGrace = 30 * time.Second

// isNextInLine reports whether a pod may be evicted although its owner has no pod on a new node.
func (q queue) isNextInLine(d *nodeDrain, p *observedPod) bool {
	if len(q.holders[p.workload]) == 0 {
		return true
	}
	if q.isHeldByAnother(p.workload, d.node) || !q.seen.nodes[d.node].replacedLater || q.seen.booting {
		return false
	}

	// The canary gets a node only when this one has been terminated.
	for _, a := range q.accounts {
		if a.Workload != p.workload || len(a.Evictions) == 0 {
			continue
		}
		allEvicted := len(a.missing(q.seen)) == len(a.Evictions)
		if !allEvicted || a.absence.Needs != roll.NeedsNode || q.seen.began.Sub(a.nodelessSince) < nodelessGrace {
			return false
		}
	}
	return true
}

// keepsNode reports whether a node has to stay for a pod that it had, or still has.
func (w *Watch) keepsNode(node string) bool {
	for _, a := range w.accounts {
		for _, e := range a.Evictions {
			if e.Node == node && (w.seen.isInPlace(e.Pod) || a.absence.Keeps(w.seen.nodes[node].replacedLater)) {
				return true
			}
		}
	}
	return false
}

// noteHoldUp notes the time if a pod on a drained node waits for its turn, or for its budget, because an evicted pod is starting.
func (w *Watch) noteHoldUp(d *nodeDrain) {
	for _, a := range w.accounts {
		if a.absence.Subject == "" || a.absence.Needs != roll.NeedsTime {
			continue
		}
		for _, p := range w.seen.byOwner[a.Owner] {
			if p.node == d.node && p.isLive() {
				d.heldUp = w.seen.began
				return
			}
		}
	}

	onlyOwnerless := len(d.waiting) > 0 && !slices.ContainsFunc(d.waiting, func(id podID) bool {
		p := w.seen.pods[id]
		return p == nil || p.hasOwner()
	})
	for _, a := range w.accounts {
		if onlyOwnerless && a.absence.Needs == roll.NeedsTime && slices.Contains(a.absence.Nodes, d.node) {
			d.heldUp = w.seen.began
		}
	}
}
