package workload

import (
	"cmp"
	"time"
)

// This file brings a move up to date with what has become of its old pod.

// followOldPod updates a move by what has become of its pod, and reports whether the move goes on.
func (d *decider) followOldPod(e *entry, m *move) bool {
	if d.rules.Ignores(e.Workload, m.Pod.Name) {
		d.giveUp(e.Workload, ignoredByOperator)
		return false
	}
	m.Entered = cmp.Or(m.Entered, d.now)

	p := d.seen.inPlace(m.Pod)
	switch {
	case p == nil && !m.State.needsSuccessor() && m.RefusedAt.IsZero():
		return false // it has finished, or somebody else has deleted it
	case p == nil:
		if !m.State.isMissing() {
			m.apply(podIsGone, d.now)
		}
		return true
	case p.workload != e.Workload:
		return false // its owner has been deleted without it
	case m.State == allowed && d.seen.stopping && !p.isReleased():
		return true // its eviction may still be on its way
	}

	hasTakenOver := m.Standby && p.ready && !m.State.needsSuccessor()
	if hasTakenOver {
		m.Standby = false
	}

	// A released pod that is lost with its node must not go back. Its ReplicaSet might then delete the successor instead.
	n, nodeExists := d.seen.nodes[m.Node]
	switch {
	case p.isReleased() && !nodeExists && !p.ready:
		d.out.deletions = append(d.out.deletions, p.podID)
		m.apply(mayStopFirst, d.now)
		return true
	case p.isReleased() && !nodeExists && !d.seen.stopping:
		return true // the cloud may only have left the instance out of one list
	case p.isReleased() && d.isBeyondHelp(p) && !d.seen.stopping:
		m.apply(mayStopFirst, d.now)
		return true
	}

	m.IsRepair = m.IsRepair && !d.draining[m.Node]
	mustMove := n.old && (n.detached || n.draining || d.draining[m.Node])
	if m.IsPilot && !d.draining[m.Node] {
		mustMove = d.followPilot(e, m)
	} else {
		m.IsPilot = false
	}
	if m.IsRepair {
		mustMove = m.State.needsSuccessor()
	}
	if d.seen.stopping || !mustMove || d.isBeyondHelp(p) {
		m.Trial = nil
		m.apply(mustStayInReplicaSet, d.now)
		return p.isReleased()
	}

	// What an earlier process has allowed is decided again.
	isUnderWay := d.draining[m.Node] || m.IsPilot && !d.seen.isFirst
	if m.State == allowed && !isUnderWay && !p.isReleased() {
		m.Tried = false
		m.apply(mustBeDecidedAgain, d.now)
	}

	return true
}

// kubeletRecovery is how long Kubernetes itself leaves the pods on a node that does not report.
const kubeletRecovery = 5 * time.Minute

// isBeyondHelp reports whether a pod's node is broken, so that keeping the pod there would gain nothing. A rollback never waits with the
// repair of the control plane.
func (d *decider) isBeyondHelp(p *observedPod) bool {
	n, nodeExists := d.seen.nodes[p.node]
	switch {
	case n.healthy:
		return false
	case d.rules.Rollback:
		return !p.ready || n.pool == controlPlane
	}

	// The pods of a kubelet that has missed the API for a minute are not ready either, although they run.
	mayRecover := nodeExists && !d.seen.isLost(p.node) && d.hasLostReadiness(p) && d.now.Sub(p.readyChanged) < kubeletRecovery

	return !p.ready && !mayRecover
}
