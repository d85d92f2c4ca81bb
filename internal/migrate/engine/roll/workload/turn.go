package workload

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// This file opens the moves of the pods on leaving nodes, and decides when each of them surges or is evicted.

// A queued move is one whose pod has not gone out yet.
type queued struct {
	*turn
	move *move
	pod  *observedPod
}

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
		for _, p := range d.byNode[name] {
			m := moves[p.podID]
			if m == nil {
				m = d.openMove(p)
			}
			if m == nil {
				continue
			}

			if turns[p.workload] == nil {
				turns[p.workload] = d.newTurn(d.entries[p.workload])
			}
			queue = append(queue, queued{turns[p.workload], m, p})
		}

		d.waitsAsAWhole[name] = d.nodes[name].isReplacedLater() && !begun[name] && slices.ContainsFunc(queue, queued.needsAnothersTurn)
		for _, q := range queue {
			q.advance(d.waitsAsAWhole[name])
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
		for _, drain := range d.drains {
			if begun[drain.node] == first {
				add(drain.node)
			}
		}
	}
	for _, name := range d.next {
		add(name)
	}

	var others []string
	for _, m := range moves {
		if !m.State.isMissing() && !listed[m.Node] {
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
	isDue := d.asked[p.podID] || !d.nodes[p.node].draining && !d.draining[p.node] && !p.runsOnce
	if !isDue || !d.needsMove(p) || d.Ignores(p.workload, p.Name) {
		return nil
	}

	m := &move{Pod: p.podID, Owner: p.owner, Node: p.node, State: waiting, Entered: d.now, RunsOnce: p.runsOnce}
	m.Standby = !p.ready && !p.runsOnce && !d.hasLapsed(p)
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

	return !isSuccessor && (p.up || d.hasLapsed(p) || isStandby || isAtWork)
}

// A turn has what the waiting moves of one workload share during one decision.
type turn struct {
	*decider
	*entry
	progress
	// surging counts its pods that are released, or about to be.
	surging int
	// away are its moves whose pods are evicted, or about to be.
	away []*move
	// isTroubled is true if one of its successors fails.
	isTroubled bool
	// isBeingTried is true while one of its pods has a trial, and tried has the owners of interchangeable pods that have passed one.
	isBeingTried bool
	tried        map[health.Ref]bool
	// holders has the nodes that are next in line for an eviction, or have one under way.
	holders map[string]bool
	// isRollingOut is true while a Deployment is starting the pods of another template.
	isRollingOut bool
	// leastRefused is the waiting move whose eviction was refused longest ago, or never; nil if none waits for its turn.
	leastRefused *move
	// hasYielded is true if an eviction has only just been taken back. It may still be on its way, so its turn goes to nobody yet.
	hasYielded bool
	// level is the workload's [entry.Level] if a pod goes out now.
	level int
}

func (d *decider) newTurn(e *entry) *turn {
	t := &turn{decider: d, entry: e, progress: d.progressOf(e), tried: map[health.Ref]bool{}, holders: map[string]bool{}, level: d.tally(e).working}

	t.yieldRefusedTurns()

	successors := map[podID]bool{}
	for _, m := range e.Moves {
		p := d.inPlace(m.Pod)
		isReleased := p != nil && p.isReleased()
		if isReleased || m.State == released {
			t.surging++
		}
		if m.State.isAway() && m.State != rebounded {
			t.away, t.holders[m.Node] = append(t.away, m), true
		}
		if !m.Standby && (m.State.isMissing() || isReleased && m.State != replaced) {
			t.level++
		}

		t.isTroubled = t.isTroubled || m.Troubled && m.State.needsSuccessor() && m.State != nodeless
		t.isBeingTried = t.isBeingTried || m.State == trying
		t.tried[m.Owner] = t.tried[m.Owner] || m.Tried && m.Owner.Is("ReplicaSet")
		successors[m.Successor] = true
	}

	hasSeveralOwners := len(d.tally(e).live) > 1
	for _, p := range d.byWorkload[e.Workload] {
		t.isRollingOut = t.isRollingOut || hasSeveralOwners && d.isStarting(p) && !successors[p.podID]
	}

	return t
}

// refusalGrace is how long a pod keeps its turn although its budget refuses the eviction.
const refusalGrace = 30 * time.Second

// yieldRefusedTurns lets another pod go first if a budget refuses an eviction. A database's operator may lift the budget of the primary only
// when a replica has moved.
func (t *turn) yieldRefusedTurns() {
	for _, m := range t.Moves {
		isInLine := m.State == waiting && m.Tried && t.asked[m.Pod]
		if isInLine && (t.leastRefused == nil || m.RefusedAt.Before(t.leastRefused.RefusedAt)) {
			t.leastRefused = m
		}
	}

	for _, m := range t.Moves {
		isRefused := m.State == allowed && t.now.Sub(m.Entered) >= refusalGrace && !t.pods[m.Pod].isReleased()
		if isRefused && t.leastRefused != nil {
			m.RefusedAt, t.hasYielded = t.now, true
			m.enter(waiting, t.now)
		}
	}
}

// needsAnothersTurn reports whether a pod would be the canary of its owner, and another node has that turn.
//
// The pods of a node that is replaced only after its termination may have nowhere to go until then. Two such nodes that each held a turn
// that the other needs would wait forever, so the second begins only when it can finish.
func (q queued) needsAnothersTurn() bool {
	isHeldByAnother := len(q.holders) > 1 || len(q.holders) == 1 && !q.holders[q.move.Node]
	return isHeldByAnother && !q.move.State.needsSuccessor() && !q.proven[q.move.Owner]
}

// advance takes the next step of a move.
func (q queued) advance(nodeWaits bool) {
	m, p := q.move, q.pod
	if m.State == reclaimed && !p.isReleased() {
		m.Successor = podID{}
		m.enter(waiting, q.now)
	}

	switch {
	case m.State == reclaimed:
		q.hold(q.entry, m, hindrance{reason: "pod " + p.Name + " goes back into its ReplicaSet"})
	case m.State == trying, m.State == finishing, m.State == waiting && !nodeWaits:
		q.prepare(m, p)
	case m.State == waiting:
		q.wait(m, "another node's pods go first")
		return
	}

	if m.State == allowed || m.State == replaced {
		q.evictable[m.Pod] = q.asked[m.Pod]
		q.wait(m, "pod "+p.Name+" is being evicted")
	}
	if q.draining[m.Node] {
		q.holders[m.Node] = true
	}
}

// wait reports on a move that waits for other moves, or for its drain. Those have the deadlines.
func (t *turn) wait(m *move, reason string) {
	t.hold(t.entry, m, hindrance{reason: reason, paused: true})
}

// prepare finds out how a pod can move, and moves it if its turn has come.
func (t *turn) prepare(m *move, p *observedPod) {
	if p.runsOnce && t.awaitsWork(m, p) {
		return
	}

	// Neither wait may hold up a drain for good, so each ends well before the deadline.
	isPatient := m.State == waiting && t.now.Sub(m.Entered) < t.Timeout/2
	if isPatient && t.hasLapsed(p) && len(t.returning) > 0 {
		t.hold(t.entry, m, hindrance{reason: "pod " + p.Name + " has stopped being ready, and waits for the evicted pods", excused: true})
		return
	}
	if isPatient && t.isRollingOut {
		t.hold(t.entry, m, hindrance{reason: "a rollout is starting new pods", excused: true})
		return
	}

	// The strategy is the Deployment's, and not its ReplicaSet's.
	var owner nextpod.Owner
	if t.Workload.Is("Deployment") || t.Workload.Is("StatefulSet") || t.Workload.IsCustom() && m.Owner == t.Workload {
		f, known := t.ownerFact(t.Workload, settled)
		if !known {
			t.hold(t.entry, m, unanswered(f))
			return
		}
		owner = f.owner
	}

	surges, f, known := t.maySurge(m, p, owner)
	if !known {
		t.hold(t.entry, m, unanswered(f))
		return
	}

	// The successor of a pod that tolerates the cordon may start on the drained node, which would prove nothing.
	needsTrial := !surges || p.toleratesCordon
	switch {
	case needsTrial && !t.try(m, p):
		return
	case surges:
		t.surge(m, p, owner)
	default:
		t.evict(m, p, owner)
	}
}

// evict allows the eviction of a pod that has been tried, if its turn has come.
func (t *turn) evict(m *move, p *observedPod, owner nextpod.Owner) {
	if !t.asked[p.podID] {
		t.wait(m, "its node has yet to be cordoned")
		return
	}

	isLater := t.leastRefused != nil && m.RefusedAt.After(t.leastRefused.RefusedAt)
	if t.isTroubled || t.hasYielded || isLater || t.countAway(m) >= t.limit(m, owner) {
		t.wait(m, "pod "+p.Name+" waits for its turn")
		return
	}

	if lower := t.unreadyBelow(p, owner); lower != nil {
		t.hold(t.entry, m, t.behind(p, lower))
		return
	}

	// The trial may have been a while ago.
	if h, isAdmitted := t.admit(t.entry, m.Owner, p.Name); !isAdmitted {
		t.hold(t.entry, m, h)
		return
	}

	if !t.ledger.FailedAt.IsZero() {
		t.wait(m, "the run is about to stop")
		return
	}

	if m.Owner.IsCustom() {
		m.Generation = owner.Generation
	}
	t.away = append(t.away, m)
	t.sendOut(m, p, allowed)
}

// sendOut makes a move expect a successor.
func (t *turn) sendOut(m *move, p *observedPod, s state) {
	if t.Known == nil {
		t.Known = newPodSet(t.byWorkload[t.Workload], func(*observedPod) bool { return true })
	}

	t.Level, m.Steady = t.level, t.isSteady(p)
	m.enter(s, t.now)
}

// limit returns how many pods of a workload may be away at once. Its budget may allow fewer.
func (t *turn) limit(m *move, owner nextpod.Owner) int {
	rolls := owner.Strategy != nextpod.Strategy{}
	switch {
	case !t.proven[m.Owner], owner.InOrder:
		return 1
	case rolls:
		return max(owner.Strategy.MaxUnavailable, 1)
	}

	return math.MaxInt
}

// nodelessGrace is how long a canary must have been without a node before another pod follows it. An autoscaler reacts within that time.
const nodelessGrace = 30 * time.Second

// countAway returns how many evicted pods count against the limit for next. One that gets a node only after a termination does not, since
// that termination may be waiting for next.
func (t *turn) countAway(next *move) (n int) {
	for _, m := range t.away {
		mayBeFollowed := t.proven[m.Owner] || m.Node == next.Node && !t.booting && t.now.Sub(m.Entered) >= nodelessGrace
		awaitsTermination := t.awaitsTermination(m, t.progress) || m.State == nodeless && t.nodes[next.Node].isReplacedLater()
		if !mayBeFollowed || !awaitsTermination {
			n++
		}
	}

	return n
}

// unreadyBelow returns a pod that would keep a StatefulSet from creating p again; nil if there is none. A successor is no such pod,
// since the turns take care of it.
func (t *turn) unreadyBelow(p *observedPod, owner nextpod.Owner) *observedPod {
	if !owner.InOrder {
		return nil
	}

	for _, other := range t.byWorkload[t.Workload] {
		isMoving := slices.ContainsFunc(t.away, func(m *move) bool { return m.Pod.Name == other.Name })
		if !other.ready && !isMoving && nextpod.Ordinal(other.Name) < nextpod.Ordinal(p.Name) {
			return other
		}
	}

	return nil
}

// behind returns the hindrance of a StatefulSet's pod that would not be created again while a lower one is not ready.
func (t *turn) behind(p, lower *observedPod) hindrance {
	h := hindrance{
		reason: "the StatefulSet would not create pod " + p.Name + " again while pod " + lower.Name + " is not ready",
		advice: "Make pod " + lower.Name + " ready.", excused: t.othersAreReturning(t.entry),
	}
	if lower.trouble.kind != noTrouble || t.standsBy(lower) && lower.hasRunFor(t.Timeout, t.now) {
		h.trouble = trouble{kind: refused, patience: unlikely}
	}

	return h
}

// evictPodsWithoutMoves lets the drains evict the pods that nothing can be done for.
func (d *decider) evictPodsWithoutMoves() {
	moving, kept := map[podID]bool{}, map[string]bool{}
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			moving[m.Pod] = true
			kept[m.Node] = kept[m.Node] || !m.State.isMissing() || m.State == terminating && d.nodes[m.Node].healthy
		}
	}
	for _, a := range d.absences {
		for _, name := range a.Keeps {
			kept[name] = true
		}
	}

	for _, drain := range d.drains {
		var ownerless []*observedPod
		for _, id := range drain.pods {
			p := d.pods[id]
			switch {
			case moving[id], d.waitsAsAWhole[drain.node]:
				continue
			case p == nil: // it is gone, unless it is newer than the observation
				d.evictable[id] = !d.now.Before(drain.listed)
				kept[drain.node] = kept[drain.node] || !d.evictable[id]
			case !p.live || p.unwatched:
				d.evictable[id] = true
			case d.Ignores(p.workload, p.Name):
				d.evictable[id] = true
				if p.ready || !p.hasOwner() {
					d.giveUp(p.workload, ignoredByOperator)
				}
			case !p.hasOwner():
				ownerless = append(ownerless, p)
			case p.ready && !d.isBeyondHelp(p): // it will soon be known whether it works
				kept[drain.node] = true
			default:
				d.evictable[id] = true
			}
		}

		// Nothing brings back a pod without a controller, so it stays for as long as its node may be opened again.
		for _, p := range ownerless {
			if !kept[drain.node] && d.ledger.FailedAt.IsZero() {
				d.evictable[p.podID] = true
				d.giveUp(p.workload, withoutController)
			}
		}
	}
}
