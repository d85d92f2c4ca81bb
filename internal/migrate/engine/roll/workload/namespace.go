package workload

import (
	"cmp"
	"slices"
	"time"
)

// This file passes the turn of a namespace from node to node. The pods that are down in it come from one node at a time.

// A namespaceTurn has what the moves of one namespace share during one decision.
type namespaceTurn struct {
	// down counts, by node, the pods that are evicted or about to be. missing has the nodes of those that are gone, or ending in time.
	down    map[string]int
	missing map[string]bool
	// inLine has the draining nodes that have pods to move, as far as the decision has come.
	inLine map[string]bool

	// leastRefused is the move that waits only for this turn, and whose eviction was refused longest ago, or never; nil if none waits.
	leastRefused *move
	// hasYielded is true if an eviction has only just been taken back. It may still be on its way, so its turn goes to nobody yet.
	hasYielded bool
}

func (d *decider) namespaceTurn(name string) *namespaceTurn {
	if d.namespaces[name] == nil {
		d.namespaces[name] = &namespaceTurn{down: map[string]int{}, missing: map[string]bool{}, inLine: map[string]bool{}}
	}

	return d.namespaces[name]
}

// findPodsDown finds out which nodes have the turns of the namespaces.
func (d *decider) findPodsDown() {
	for _, e := range d.ledger.Entries {
		d.keepEarlierTurn(e)
		if len(e.Moves) == 0 {
			continue
		}

		n, progress := d.namespaceTurn(e.Workload.Namespace), d.progressOf(e)
		for _, m := range e.Moves {
			if m.NeedsTurn && d.asked[m.Pod] {
				n.leastRefused = lessRefused(n.leastRefused, m)
			}

			// Another cordoned node may be what a spread constraint waits for. That node could never be drained.
			_, nodeExists := d.seen.nodes[m.Node]
			awaitsOtherDrain := !nodeExists && d.isCrowdedOut(m, progress)
			if m.isDown() && !awaitsOtherDrain {
				n.down[m.Node]++
			}

			isOverdue := m.State == terminating && !d.isEnding(d.seen.pods[m.Pod])
			if m.isDown() && m.State.isMissing() && !isOverdue {
				n.missing[m.Node] = true
			}
		}
	}
}

// keepEarlierTurn leaves the turn of a namespace with a pod that the migration has evicted, although its rollback does not follow that pod.
// One that fails keeps nothing: the rollback may be its cure.
func (d *decider) keepEarlierTurn(e *entry) {
	if e.StillDownFrom == "" {
		return
	}

	e.StillDownSince = cmp.Or(e.StillDownSince, d.now)
	fails := slices.ContainsFunc(d.seen.byWorkload[e.Workload], func(p *observedPod) bool { return p.live && p.trouble.kind != noTrouble })
	isOver := d.count(e).up >= e.Ready || d.now.Sub(e.StillDownSince) >= d.rules.Timeout
	if isOver || fails || e.hasMove(state.isAway) {
		e.StillDownFrom, e.StillDownSince = "", time.Time{}
		return
	}

	n := d.namespaceTurn(e.Workload.Namespace)
	n.down[e.StillDownFrom]++
	n.missing[e.StillDownFrom] = true
}

// isDown reports whether a move takes the turn of its namespace.
func (m *move) isDown() bool { return m.State.isAway() && m.State != backOnOldNode && !m.isTask() }

func (n *namespaceTurn) hasPodsDownBesides(node string) bool {
	return len(n.down) > 1 || len(n.down) == 1 && n.down[node] == 0
}

// firstBesides returns the move to which a node has to yield; nil if none waits, or if the node's missing pods keep the turn with it anyway.
func (n *namespaceTurn) firstBesides(node string) *move {
	if n.missing[node] {
		return nil
	}

	return n.leastRefused
}

// isClaimedBesides reports whether another node has the turn, or gets it first.
func (n *namespaceTurn) isClaimedBesides(node string) bool {
	isBehindAnother := len(n.inLine) > 1 || len(n.inLine) == 1 && !n.inLine[node]
	return isBehindAnother || n.hasPodsDownBesides(node)
}

// refusalGrace is how long a pod keeps its turn although its budget refuses the eviction.
const refusalGrace = 30 * time.Second

// shouldYield reports whether a pod whose eviction is refused lets another go first. A database's operator may lift the budget of the
// primary only when a replica has moved.
func (d *decider) shouldYield(t *turn, m *move, p *observedPod) bool {
	isRefused := m.State == allowed && d.now.Sub(m.Entered) >= refusalGrace && !p.isReleased()
	othersWait := t.leastRefused != nil || d.namespaceTurn(p.Namespace).firstBesides(m.Node) != nil

	return isRefused && othersWait
}

// lessRefused returns the move that is first in line. first may be nil.
func lessRefused(first, other *move) *move {
	if first == nil || other.RefusedAt.Before(first.RefusedAt) {
		return other
	}

	return first
}

// comesAfter reports whether a move has to let another go first, which may be nil.
func (m *move) comesAfter(first *move) bool {
	return first != nil && m.RefusedAt.After(first.RefusedAt)
}
