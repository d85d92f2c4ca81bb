package workload

import (
	"cmp"
	"slices"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// This file goes through the pods of the leaving nodes, opens their moves, and lets those go that need none.

// A queued move is one whose pod has not gone out yet.
type queued struct {
	turn *turn
	move *move
	pod  *observedPod
}

func (q queued) wasRefused() bool { return !q.move.RefusedAt.IsZero() }

// takeTurns advances the waiting moves, node by node. The nodes that have evicted pods already come first.
func (d *decider) takeTurns() {
	moves, turns := map[podID]*move{}, map[health.Ref]*turn{}
	begun := map[string]bool{}
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			moves[m.Pod] = m
			begun[m.Node] = begun[m.Node] || m.State.isAway()
			if m.Trial != nil && !m.Troubled {
				d.runningTrials++
			}
		}
	}

	for _, name := range d.leavingNodes(moves, begun) {
		var queue []queued
		for _, p := range d.seen.byNode[name] {
			m := moves[p.podID]
			if m == nil {
				m = d.openMove(p)
			}
			if m == nil || m.IsRepair || m.State.isMissing() {
				continue
			}

			if turns[p.workload] == nil {
				turns[p.workload] = d.newTurn(d.entries[p.workload])
			}
			queue = append(queue, queued{turns[p.workload], m, p})
		}

		d.waitsAsAWhole[name] = d.seen.nodes[name].isReplacedLater() && d.draining[name] && !begun[name] && slices.ContainsFunc(queue, d.needsAnothersTurn)

		// The other node's drain has a deadline. Two nodes whose budgets refuse take turns, and must not extend each other's.
		if d.waitsAsAWhole[name] && !slices.ContainsFunc(queue, queued.wasRefused) {
			d.out.heldUp[name] = true
		}

		for _, q := range queue {
			d.advance(q, d.waitsAsAWhole[name])
		}
	}
}

// leavingNodes returns the nodes whose pods are moved.
func (d *decider) leavingNodes(moves map[podID]*move, begun map[string]bool) (names []string) {
	listed := map[string]bool{}
	add := func(name string) {
		if !listed[name] {
			names, listed[name] = append(names, name), true
		}
	}

	for _, first := range []bool{true, false} {
		for _, drain := range d.seen.drains {
			if begun[drain.node] == first {
				add(drain.node)
			}
		}
	}
	for _, name := range d.seen.next {
		add(name)
	}

	var others []string
	for _, m := range moves {
		if m.State.isRunning() && !m.IsRepair && !listed[m.Node] {
			others = append(others, m.Node)
		}
	}
	slices.Sort(others)
	for _, name := range others {
		add(name)
	}

	return names
}

// openMove opens the move of a pod that works; nil for any other. Until its node is drained, nothing is opened that cannot be undone.
func (d *decider) openMove(p *observedPod) *move {
	isDue := d.asked[p.podID] || slices.Contains(d.seen.next, p.node) && !d.draining[p.node] && !p.runsOnce
	if !isDue || !d.needsMove(p) || d.rules.Ignores(p.workload, p.Name) {
		return nil
	}
	if ends, known := d.endsWithNode(p); ends || !known {
		return nil
	}
	if !d.mayLeave(p.node) {
		return nil
	}

	m := &move{Pod: p.podID, Owner: p.owner, Node: p.node, State: waiting, Entered: d.now, RunsOnce: p.runsOnce}
	m.Standby = !p.ready && !p.runsOnce && !d.hasLostReadiness(p)
	if p.isReleased() { // by a process whose cleanup has failed
		m.State = reclaimed
	}

	e := d.entryOf(p.workload)
	e.Moves = append(e.Moves, m)

	return m
}

// needsMove reports whether a drain would take away a pod that works, and that can be waited for.
func (d *decider) needsMove(p *observedPod) bool {
	isStatic := p.unwatched || p.owner.Kind == "DaemonSet"
	if !p.live || isStatic || d.isBeyondHelp(p) || !p.hasOwner() && !p.runsOnce {
		return false
	}

	e := cmp.Or(d.entries[p.workload], &entry{})
	isSuccessor := !e.Known.has(p)
	isStandby := e.HasStandbys && d.standsBy(p)

	isAtWork := p.runsOnce && p.trouble.kind == noTrouble // or in its init containers

	return !isSuccessor && (p.up || d.hasLostReadiness(p) || isStandby || isAtWork)
}

// needsAnothersTurn reports whether another node has the turn of a pod's namespace.
//
// The pods of a node that is replaced only after its termination may have nowhere to go until then. Two such nodes that each held a turn
// that the other needs would wait forever, so the second begins only when it can finish.
func (d *decider) needsAnothersTurn(q queued) bool {
	return q.move.mayNeedTurn() && d.namespaceTurn(q.pod.Namespace).isClaimedBesides(q.move.Node)
}

// mayNeedTurn reports whether a pod that still runs may yet be down.
func (m *move) mayNeedTurn() bool { return !m.isTask() && m.State != finishing && m.State != replaced }

// advance takes the next step of a move.
func (d *decider) advance(q queued, nodeWaits bool) {
	t, m, p := q.turn, q.move, q.pod
	m.NeedsTurn = false
	if m.State == reclaimed && !p.isReleased() {
		m.Successor = podID{}
		m.apply(mustBeDecidedAgain, d.now)
	}

	switch {
	case m.State == reclaimed:
		d.hold(t.entry, m, wait{reason: "pod " + p.Name + " goes back into its ReplicaSet"})
	case m.State == waiting && d.unaskedLoss[m.Node]:
		d.pause(t.entry, m, "pod "+p.Name+" "+string(awaitsOperator))
		return
	case m.State == waiting && nodeWaits:
		m.NeedsTurn = d.needsAnothersTurn(q)
		d.pause(t.entry, m, "another node's pods go first")
		return
	case m.State == waiting, m.State == trying, m.State == finishing:
		d.prepare(t, m, p)
	}

	if m.State == allowed || m.State == replaced {
		d.confirm(t, m, p)
	}
	if d.draining[m.Node] && m.mayNeedTurn() && !nodeWaits && !q.wasRefused() {
		d.namespaceTurn(p.Namespace).inLine[m.Node] = true
	}
}
