package workload

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// This file describes a moving pod to [MayStop].

// caseOf returns the case of a pod that has a move.
func (d *decider) caseOf(t *turn, m *move, p *observedPod, j judgement) Case {
	_, nodeExists := d.seen.nodes[m.Node]
	successor := d.seen.pods[m.Successor]

	c := Case{
		NodeHasUnaskedLoss: d.unaskedLoss[m.Node],

		Works:        !d.isBeyondHelp(p) && (nodeExists || p.ready),
		IsReady:      p.ready,
		IsAtWork:     j.Way == podmove.IsAwaited,
		HasSuccessor: m.State == replaced || p.isReleased() && successor != nil && t.entry.isBackOnOldNode(successor),

		RunIsStopping:  !d.ledger.FailedAt.IsZero(),
		IsTried:        m.State == allowed || m.Tried && !p.isReleased(),
		SuccessorFails: t.isTroubled,
		IsProven:       d.seen.proven[m.Owner],

		Limit:   podmove.Limit(j.workload),
		Evicted: d.countEvicted(t, m),
	}

	// A pod that can surge does not need the one eviction that any other is granted.
	if p.isReleased() {
		c.Limit = j.workload.Strategy.MaxUnavailable
	}

	if !m.isTask() {
		c.Lacking = podmove.Lacking(j.workload, t.others)
		c.OtherNodeHasPodsDown = d.namespaceTurn(p.Namespace).hasPodsDownBesides(m.Node)
	}

	return c
}

func (m *move) isTask() bool { return podmove.IsTask(m.RunsOnce, m.Owner) }

// nodelessGrace is how long a pod must have been without a node before another pod follows it. An autoscaler reacts within that time.
const nodelessGrace = 30 * time.Second

// countEvicted returns how many evicted pods count against the limit for next.
func (d *decider) countEvicted(t *turn, next *move) (n int) {
	// The members of a quorum are not interchangeable. If one node has them all, the plan has said that they are down with it.
	mayFollow := next.Owner.Is("ReplicaSet") || next.isTask() || t.isOnOneNode

	for _, m := range t.away {
		if m != next && !(mayFollow && d.waitsForEviction(t, m, next)) {
			n++
		}
	}

	// A successor that has returned to a drained node ends with that node, which may be any moment once its drain is over.
	for _, node := range t.reusedNodes {
		if !d.draining[node] {
			n++
		}
	}

	return n
}

// waitsForEviction reports whether a missing pod gets a node only after the termination of its old one, which in turn waits for next.
func (d *decider) waitsForEviction(t *turn, missing, next *move) bool {
	hasNoOtherWay := d.isCrowdedOut(missing, t.progress) || !d.seen.booting && d.now.Sub(missing.Entered) >= nodelessGrace
	return missing.Node == next.Node && d.awaitsTermination(missing, t.progress) && hasNoOtherWay
}

// whyNoTurn returns the wait of a pod whose workload has other pods missing.
func (d *decider) whyNoTurn(t *turn, m *move) wait {
	evicted, blocked := d.countEvicted(t, m), 0
	for _, missing := range t.away {
		if d.waitsForEviction(t, missing, m) && d.now.Sub(missing.Entered) >= mediumPatience {
			blocked++
		}
	}
	if evicted == 0 || blocked == 0 || blocked < len(t.away) {
		return wait{reason: "pod " + m.Pod.Name + " " + string(awaitsTurn), paused: true}
	}

	return wait{
		reason: "pod " + m.Pod.Name + " would be down together with pod " + t.away[0].Pod.Name + ", which fits on no other node until node " + m.Node + " is gone",
		advice: "Add a worker that can run these pods. If you ignore the workload, it lacks all pods of that node at once.", isFinal: true,
	}
}

// countOthers counts the pods of a workload that are neither evicted nor successors, and returns the worst of those that are not ready.
func (d *decider) countOthers(t *turn) (c podmove.Count, worst *observedPod) {
	isCounted := map[podID]bool{}
	for _, m := range t.entry.Moves {
		isCounted[m.Successor] = m.State.needsSuccessor() && m.State != backOnOldNode
	}
	for _, m := range t.away {
		isCounted[m.Pod] = true
	}
	c.Evicted = len(t.away)

	for _, p := range d.seen.byWorkload[t.entry.Workload] {
		switch {
		case isCounted[p.podID], !p.live && !d.isEnding(p):
			continue
		case p.up:
			c.Ready++
			continue
		case p.node == "" && !d.mayGetNode(p):
			c.Unscheduled++
		default:
			c.Unready++
		}

		if worst == nil || p.created.Before(worst.created) {
			worst = p
		}
	}

	// An operator takes a while to create a pod again.
	c.Unready = max(c.Unready, t.entry.Members-c.Ready-c.Evicted-c.Unscheduled)

	return c, worst
}

// mayGetNode reports whether a pod without a node is so young that its workload may have room for it after all.
func (d *decider) mayGetNode(p *observedPod) bool {
	return p.node == "" && d.now.Sub(p.created) < autoscalerTime
}

// memberGrace is how long a custom resource may have fewer pods until it counts as scaled down.
const memberGrace = time.Minute

// noteMembers remembers how many pods a custom resource has. Its replicas do not say that.
func (d *decider) noteMembers(e *entry) {
	hasOwnPods := e.Workload.IsCustom() && health.HashLabel(e.Workload) == "" && !podmove.RunsTasks(e.Workload)
	if !hasOwnPods {
		return
	}

	live, isChanging := 0, e.hasMove(state.isMissing)
	for _, p := range d.seen.byWorkload[e.Workload] {
		isChanging = isChanging || d.isEnding(p)
		if p.live {
			live++
		}
	}

	switch {
	case live >= e.Members:
		e.Members, e.ShrunkAt = live, time.Time{}
	case isChanging:
		e.ShrunkAt = time.Time{}
	case e.ShrunkAt.IsZero():
		e.ShrunkAt = d.now
	case d.now.Sub(e.ShrunkAt) >= memberGrace:
		e.Members, e.ShrunkAt = live, time.Time{}
	}
}

// whyNeeded returns the wait of a pod that stays, because other pods of its workload are not ready.
func (d *decider) whyNeeded(t *turn, p *observedPod, lacking int) wait {
	other := t.worstOther
	if other == nil {
		return wait{lacking: lacking, reason: "pod " + p.Name + " is needed while another of its pods is missing", advice: "Find out why the pod is not created."}
	}

	w := d.waitForReadiness(t, other)
	w.reason = "pod " + p.Name + " is needed while pod " + other.Name + " is not ready"
	w.lacking = lacking
	w.advice += " If it is a standby that never becomes ready, ignore the workload, which is then down until a standby has taken over."

	return w
}

// unreadyBelow returns a pod that would keep a StatefulSet from creating p again; nil if there is none. A successor is no such pod,
// since the turns take care of it.
func (d *decider) unreadyBelow(t *turn, p *observedPod, j judgement) *observedPod {
	if !j.workload.InOrder {
		return nil
	}

	for _, other := range d.seen.byWorkload[t.entry.Workload] {
		isMoving := slices.ContainsFunc(t.away, func(m *move) bool { return m.Pod.Name == other.Name })
		if !other.ready && !isMoving && nextpod.Ordinal(other.Name) < nextpod.Ordinal(p.Name) {
			return other
		}
	}

	return nil
}

// whyBehind returns the wait of a StatefulSet's pod that would not be created again while a lower one is not ready.
func (d *decider) whyBehind(t *turn, p, lower *observedPod) wait {
	w := d.waitForReadiness(t, lower)
	w.reason = "the StatefulSet would not create pod " + p.Name + " again while pod " + lower.Name + " is not ready"

	return w
}

// waitForReadiness returns a wait, without its reason, for a pod that Muster has not evicted. It is short if that pod is not merely starting.
func (d *decider) waitForReadiness(t *turn, p *observedPod) wait {
	awaitsNode := p.node == "" && d.seen.booting
	w := wait{advice: "Make pod " + p.Name + " ready.", causedElsewhere: awaitsNode || d.othersAreReturning(t.entry)}

	hangs := d.standsBy(p) && p.hasRunFor(d.rules.Timeout, d.now)
	if p.trouble.kind != noTrouble && !d.mayGetNode(p) || hangs {
		w.trouble = trouble{kind: refused, patience: max(mediumPatience, p.trouble.patience)}
	}

	// The pod may fail because of what a rollback undoes, so it moves first, although its node has yet to be drained.
	fails := p.live && (p.trouble.kind != noTrouble || d.standsBy(p))
	if d.rules.Rollback && fails && d.seen.nodes[p.node].old && !d.asked[p.podID] && len(p.described.DataPaths) == 0 {
		d.evictWithoutDrain(p, Case{Works: p.ready, IsReady: p.ready})
	}

	return w
}
