package workload

import (
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// This file decides, within one workload, when each waiting pod surges or is evicted.

// A turn has what the moves of one workload share during one decision.
type turn struct {
	entry    *entry
	progress progress
	// surging counts its pods that are released, or about to be.
	surging int
	// away are its moves whose pods are evicted, or about to be.
	away []*move
	// reusedNodes has the node of each successor that serves on a drained one.
	reusedNodes []string
	// others counts its other pods, and worstOther is the oldest of them that is not ready; nil if all are.
	others     podmove.Count
	worstOther *observedPod
	// isOnOneNode is true if all its pods that have a node, or have been evicted, are from the same one.
	isOnOneNode bool
	// isTroubled is true if one of its successors fails.
	isTroubled bool
	// isBeingTried is true while one of its pods has a trial, and tried has the owners of interchangeable pods that have passed one.
	isBeingTried bool
	tried        map[health.Ref]bool
	// isRollingOut is true while a Deployment is starting the pods of another template.
	isRollingOut bool
	// hasDisplacedPods is true while it lacks a pod because a worker was lost.
	hasDisplacedPods bool
	// leastRefused is the waiting move whose eviction was refused longest ago, or never; nil if none waits for its turn.
	leastRefused *move
	// upWithoutMoves is the workload's [entry.UpWithoutMoves] if a pod goes out now.
	upWithoutMoves int
	// places says where its pods are, or are going.
	places places
}

func (d *decider) newTurn(e *entry) *turn {
	t := &turn{entry: e, progress: d.progressOf(e), tried: map[health.Ref]bool{}, upWithoutMoves: d.count(e).working, places: d.placesOf(e)}

	successors := map[podID]bool{}
	for _, m := range e.Moves {
		p := d.seen.inPlace(m.Pod)
		isReleased := p != nil && p.isReleased()
		if isReleased || m.State == released {
			t.surging++
		}
		if m.State.isAway() && m.State != backOnOldNode {
			t.away = append(t.away, m)
		}
		if m.State == backOnOldNode {
			t.reusedNodes = append(t.reusedNodes, d.seen.pods[m.Successor].node)
		}
		if !m.Standby && (m.State.isMissing() || isReleased && m.State != replaced) {
			t.upWithoutMoves++
		}
		if m.State == waiting && m.Tried && d.asked[m.Pod] {
			t.leastRefused = lessRefused(t.leastRefused, m)
		}

		t.isTroubled = t.isTroubled || m.Troubled && m.State.needsSuccessor() && m.State != nodeless
		t.isBeingTried = t.isBeingTried || m.State == trying
		t.tried[m.Owner] = t.tried[m.Owner] || m.Tried && m.Owner.Is("ReplicaSet")
		successors[m.Successor] = true
	}
	t.others, t.worstOther = d.countOthers(t)

	// A standby that has taken over is up in place of the missing pod, and not besides it.
	if e.HasStandbys {
		t.upWithoutMoves = min(t.upWithoutMoves, max(d.count(e).working, e.UpWithoutMoves))
	}

	nodes := map[string]bool{}
	for _, m := range t.away {
		nodes[m.Node] = true
	}

	hasSeveralOwners := len(d.count(e).live) > 1
	for _, p := range d.seen.byWorkload[e.Workload] {
		if p.live && p.node != "" {
			nodes[p.node] = true
		}
		t.isRollingOut = t.isRollingOut || hasSeveralOwners && d.isStarting(p) && !successors[p.podID]
		t.hasDisplacedPods = t.hasDisplacedPods || d.isDisplaced(p) && !successors[p.podID] && !d.asked[p.podID]
	}
	t.isOnOneNode = len(nodes) == 1

	return t
}

// pause reports on a move that waits for other moves, or for its drain. Those have the deadlines.
func (d *decider) pause(e *entry, m *move, reason string) {
	d.hold(e, m, wait{reason: reason, paused: true})
}

// prepare finds out how a pod can move, and moves it if its turn has come.
func (d *decider) prepare(t *turn, m *move, p *observedPod) {
	oldest := settled
	if d.isSoaking(t.entry) {
		oldest = resting
	}

	j := d.judgePodBy(oldest, p, len(t.away))
	switch {
	case j.unknown != nil:
		d.hold(t.entry, m, unanswered(*j.unknown))
		return
	case j.Way == podmove.IsAwaited:
		d.finish(t.entry, m, j)
		return
	}
	m.apply(workMayBeStopped, d.now)

	if d.seen.awaitsRoom(m.Node) {
		m.Trial = nil // which may be bound to the lost node
		m.apply(mustBeDecidedAgain, d.now)
		d.hold(t.entry, m, d.seen.lackOfRoom(m.Node))
		return
	}

	// None of these waits may hold up a drain for good, so each ends well before the deadline.
	isPatient := m.State == waiting && d.now.Sub(m.Entered) < d.rules.Timeout/2
	if isPatient && d.hasLostReadiness(p) && len(d.returning) > 0 {
		d.hold(t.entry, m, wait{reason: "pod " + p.Name + " has stopped being ready, and waits for the evicted pods", causedElsewhere: true})
		return
	}
	if isPatient && t.isRollingOut {
		d.hold(t.entry, m, wait{reason: "a rollout is starting new pods", causedElsewhere: true})
		return
	}

	if isPatient && j.Way == podmove.Surges && d.count(t.entry).live[m.Owner] > j.workload.Wanted {
		d.hold(t.entry, m, wait{reason: "its ReplicaSet is about to delete a pod", causedElsewhere: true})
		return
	}

	// The successor of a pod that tolerates the cordon may start on the drained node, which would prove nothing.
	surges := j.Way == podmove.Surges && !m.NoSurge && !d.hasNoOtherNode[p.podID]
	mustBeTried := !surges || p.toleratesCordon
	switch {
	case mustBeTried && !d.try(t, m, p):
		return
	case d.awaitsSoak(t, m, p):
		m.Entered = d.now // the time for which a move is patient begins afterwards

		// A soak that has yet to begin has no deadline, and must not extend that of a drain whose eviction a budget refuses.
		hasBegun := !t.entry.Soak.Began.IsZero() || d.out.soak.Workloads > 0
		d.hold(t.entry, m, wait{reason: "pod " + p.Name + " stays until the first pod has soaked", paused: true, causedElsewhere: hasBegun, soaks: hasBegun})
	case surges:
		d.surge(t, m, p, j.workload)
	default:
		d.evict(t, m, p, j)
	}
}

// evict allows the eviction of a pod that has been tried, if its turn has come.
func (d *decider) evict(t *turn, m *move, p *observedPod, j judgement) {
	if !d.asked[p.podID] {
		d.pause(t.entry, m, "its node has yet to be cordoned")
		return
	}
	if w, awaits := d.awaitsNodeForVolumes(p); awaits {
		d.hold(t.entry, m, w)
		return
	}
	if t.hasDisplacedPods && d.now.Sub(m.Entered) < maxNodeWait {
		d.hold(t.entry, m, wait{reason: "its pods from an interrupted worker are starting first", causedElsewhere: true})
		return
	}

	if d.wouldBlurCrash(t, m) {
		d.hold(t.entry, m, wait{reason: "pod " + p.Name + " stays while a pod that has crashed is watched", paused: true, causedElsewhere: true})
		return
	}

	namespace := d.namespaceTurn(p.Namespace)
	c := d.caseOf(t, m, p, j)
	reason, mayStop := MayStop(c)
	if reason == awaitsTurn || m.comesAfter(t.leastRefused) {
		d.hold(t.entry, m, d.whyNoTurn(t, m))
		return
	}
	if lower := d.unreadyBelow(t, p, j); lower != nil {
		d.hold(t.entry, m, d.whyBehind(t, p, lower))
		return
	}
	if reason == isNeeded {
		d.hold(t.entry, m, d.whyNeeded(t, p, c.Lacking))
		return
	}

	// A pod that is missing has a deadline of its own. A budget that refuses an eviction has only that of the drain.
	if reason == awaitsOtherNode || namespace.hasYielded || m.comesAfter(namespace.firstBesides(m.Node)) {
		m.NeedsTurn = true
		d.hold(t.entry, m, wait{reason: "pod " + p.Name + " " + string(awaitsOtherNode), paused: true, causedElsewhere: len(namespace.missing) > 0})
		return
	}

	// The trial may have been a while ago.
	if w, isAdmitted := d.admit(t.entry, m.Owner, p.Name); !isAdmitted {
		d.hold(t.entry, m, w)
		return
	}
	if !mayStop {
		d.pause(t.entry, m, "pod "+p.Name+" "+string(reason))
		return
	}

	if m.Owner.IsCustom() {
		m.Generation = j.workload.Generation
	}
	d.sendOut(t, m, p, mayStopFirst)
	d.takeTurn(t, m)
}

// takeTurn counts a pod as evicted.
func (d *decider) takeTurn(t *turn, m *move) {
	t.away = append(t.away, m)
	if m.isDown() {
		d.namespaceTurn(m.Pod.Namespace).down[m.Node]++
	}
}

// sendOut makes a move expect a successor.
func (d *decider) sendOut(t *turn, m *move, p *observedPod, c condition) {
	if t.entry.Known == nil {
		t.entry.Known = newPodSet(d.seen.byWorkload[t.entry.Workload], func(*observedPod) bool { return true })
	}

	t.entry.UpWithoutMoves, m.Steady = t.upWithoutMoves, d.isSteady(p)
	t.entry.IsUnsteady = t.entry.IsUnsteady || !m.Steady
	d.noteHabit(t.entry, p)
	t.places.send(p)
	m.apply(c, d.now)
}

// confirm asks again whether a pod may be stopped, since a budget may refuse its eviction for long. If it may not, its move goes back.
func (d *decider) confirm(t *turn, m *move, p *observedPod) {
	j := d.judgePod(p, max(len(t.away)-1, 0))
	if j.unknown != nil {
		d.hold(t.entry, m, unanswered(*j.unknown))
		return
	}

	reason, mayStop := awaitsTurn, false
	if !d.shouldYield(t, m, p) {
		reason, mayStop = d.letGo(m.Pod, d.caseOf(t, m, p, j))
	}
	if mayStop {
		d.pause(t.entry, m, "pod "+p.Name+" is being evicted")
		return
	}

	if m.State == allowed {
		m.RefusedAt, d.namespaceTurn(p.Namespace).hasYielded = d.now, true
		if p.isReleased() {
			m.apply(mustWaitForSuccessor, d.now)
		} else {
			m.apply(mustBeDecidedAgain, d.now)
		}
	}
	d.pause(t.entry, m, "pod "+p.Name+" "+string(reason))
}
