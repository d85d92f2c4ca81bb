package workload

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// This file says what a move waits for, and whether that has lasted too long.

// A clock times one wait. Its times are zero while they do not run.
type clock struct {
	// Since is when the wait began to count, and TroubleSince when its present trouble did.
	Since        time.Time `json:"since,omitzero"`
	TroubleSince time.Time `json:"troubleSince,omitzero"`
	// Troubled is true while the cluster gives a reason against the pod, even if the cause is elsewhere.
	Troubled bool `json:"troubled,omitempty"`
	// RestartsBefore are the restarts up to the last time when the pod may have lacked another workload.
	RestartsBefore int `json:"restartsExcused,omitempty"`
}

// A wait is what one observation shows of why a move does not go on.
type wait struct {
	// reason is a sentence without its period, such as "pod db-0 on node i-0b51 is starting".
	reason  string
	trouble trouble
	// pod is the one that is awaited; nil if none exists.
	pod *observedPod
	// paused means that the wait is the roll's own doing, and has a deadline of its own. causedElsewhere means the same of the trouble.
	paused, causedElsewhere bool
	// lacking counts the workload's pods that the wait is about, and that Muster has not evicted.
	lacking int
	// soaks means that the pod stays until its workload has soaked.
	soaks bool
	// isFinal means that waiting is of no use.
	isFinal bool
	// answer is the value of --ignore-pod that ends it; by default that of the workload.
	answer string
	// users has those of the workloads that mount a claim.
	users []string
	// advice replaces the usual one for the trouble, and command has the arguments with which kubectl follows it.
	advice  string
	command []string
}

// A judgedWait is a wait, with whether it has lasted too long.
type judgedWait struct {
	wait
	// move is nil for a DaemonSet and a CronJob.
	move *move
	// keeps are the old nodes that must not be terminated.
	keeps []string
	// until is when the wait becomes lasting at the latest; zero while its time does not count.
	until time.Time
	// troubledFor is how long its present trouble has counted.
	troubledFor time.Duration
	// stuck is true if the cluster gives a reason against the pod. lasting means that waiting is of no more use, and overdue that only time
	// has made it so.
	stuck, lasting, overdue bool
}

const (
	// maxNodeWait bounds the wait of a pod for a node, however many nodes are on their way.
	maxNodeWait = time.Hour
	// A crash loop is lasting after this many restarts, which take the kubelet about two minutes.
	lastingRestarts = 4
)

// judge runs a clock, and compares it with the patience that a wait deserves.
func (d *decider) judge(c *clock, h wait) judgedWait {
	t := h.trouble
	h.causedElsewhere = h.causedElsewhere && !d.seen.stopping
	c.Troubled = t.kind != noTrouble

	c.Since, c.TroubleSince = cmp.Or(c.Since, d.now), cmp.Or(c.TroubleSince, d.now)
	if h.pod != nil && d.isDisplaced(h.pod) { // it has had to start again
		c.Since = later(c.Since, h.pod.firstSeen)
	}
	if h.paused || h.causedElsewhere {
		c.Since = time.Time{}
	}
	if !c.Troubled || h.causedElsewhere {
		c.TroubleSince = time.Time{}
	}

	r := judgedWait{wait: h}
	if !c.TroubleSince.IsZero() {
		r.troubledFor = d.now.Sub(c.TroubleSince)
	}
	if !c.Since.IsZero() {
		r.until = c.Since.Add(d.rules.Timeout)
		if h.pod != nil {
			r.until = r.until.Add(h.pod.startup)
		}
		r.overdue = !d.now.Before(r.until)
	}

	switch {
	case h.isFinal:
		r.lasting = true
	case t.kind == crashing && h.causedElsewhere:
		c.RestartsBefore = h.pod.restarts
	case t.kind == crashing: // a Job has a limit of its own, after which it is finished
		mayHaveRecovered := h.pod.ready
		r.lasting = !h.pod.runsOnce && !mayHaveRecovered && h.pod.restarts >= max(lastingRestarts, c.RestartsBefore+crashingRestarts)
	case t.patience > 0 && !c.TroubleSince.IsZero():
		r.lasting = d.now.Sub(c.TroubleSince) >= t.patience
	}

	r.overdue = r.overdue && !r.lasting
	r.lasting = r.lasting || r.overdue
	r.stuck = c.Troubled || r.lasting

	return r
}

// hold judges a move, and reports on it. Its node stays.
func (d *decider) hold(e *entry, m *move, h wait) {
	r := d.judge(&m.clock, h)
	r.move, r.keeps = m, []string{m.Node}
	d.waits[e.Workload] = append(d.waits[e.Workload], r)
}

// findReturning finds the workloads that miss evicted pods, and against whose return nothing speaks.
func (d *decider) findReturning() {
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			s := d.seen.pods[m.Successor]
			isTroubled := m.Troubled || s != nil && (s.trouble.kind != noTrouble || s.crashes > 0 || d.hasLostReadiness(s))

			switch m.State {
			case terminating, uncreated, starting, lostWithOldNode:
				isOverdue := m.State == terminating && !d.isEnding(d.seen.pods[m.Pod])
				if !isTroubled && !isOverdue && !m.RunsOnce && !m.Standby {
					d.returning[e.Workload] = true
				}
			case nodeless:
				if d.seen.booting && d.now.Sub(m.Entered) < d.rules.JoinTimeout {
					d.returning[e.Workload] = true
				}
			}
		}

		if d.returning[e.Workload] && d.count(e).ready == 0 {
			d.down[e.Workload] = true
		}
	}
}

// isEnding reports whether a pod is terminating, and has not outlasted its grace period.
func (d *decider) isEnding(p *observedPod) bool {
	return p != nil && p.terminating && d.now.Sub(p.graceEnds) < time.Minute
}

// othersAreReturning reports whether another workload, which this one may need, has yet to get its evicted pods back.
func (d *decider) othersAreReturning(e *entry) bool {
	return len(d.returning) > 1 || len(d.returning) == 1 && !d.returning[e.Workload]
}

// judgeMoves reports on the moves of a workload that expect a successor.
func (d *decider) judgeMoves(e *entry) {
	if !e.hasMove(state.needsSuccessor) {
		return
	}

	progress := d.progressOf(e)
	for _, m := range e.Moves {
		if m.State == nodeless && progress.firstNodeless == nil { // the pod that it stood behind has been written off
			m.apply(successorIsNotCreated, d.now)
		}

		switch {
		case m.State == released:
			d.judgeSurge(e, m)
		case m.State.isMissing():
			d.judgeMissing(e, m, progress)
		}
	}
}

// progress is what the moves of a workload wait for from each other.
type progress struct {
	// terminates is true while a drain waits for one of its pods to end. A successor may have to wait for that, because of its
	// anti-affinity, its volume or its StatefulSet's order.
	terminates bool
	// starts is true while the successor of an evicted pod is not up, and firstNodeless is one that fits on no node.
	starts        bool
	firstNodeless *observedPod
	// isAway is true if a missing pod is neither serving on a drained node, nor waiting for a node.
	isAway bool
	// firstReusedNode is the least name of a node on which a successor serves although it is drained.
	firstReusedNode string
}

func (d *decider) progressOf(e *entry) (p progress) {
	for _, pod := range d.seen.byWorkload[e.Workload] {
		p.terminates = p.terminates || d.isEnding(pod) && d.draining[pod.node]
	}

	for _, m := range e.Moves {
		s := d.seen.pods[m.Successor]
		switch m.State {
		case backOnOldNode:
			p.firstReusedNode = min(cmp.Or(p.firstReusedNode, s.node), s.node)
		case nodeless:
			p.firstNodeless = cmp.Or(p.firstNodeless, s)
		case starting:
			p.starts, p.isAway = true, true
		case terminating, uncreated, lostWithOldNode:
			p.isAway = true
		}
	}

	return p
}

// judgeMissing reports on an evicted pod, and says which node has to stay for it.
func (d *decider) judgeMissing(e *entry, m *move, p progress) {
	s, keeps := d.seen.pods[m.Successor], []string{m.Node}
	if m.Node == "" { // see [decider.reviewArrivals]
		keeps = nil
	}

	var h wait
	switch m.State {
	case terminating:
		// On a node that is unreachable, the pod ends only with its Node.
		h = wait{reason: "pod " + m.Pod.Name + " is still terminating", paused: d.draining[m.Node]}
		keeps = nil

	case uncreated:
		h = d.whyUncreated(e, m)
		h.paused = p.starts || p.terminates
		h.causedElsewhere = h.causedElsewhere || p.terminates

	case nodeless:
		h = d.whyNodeless(e, m, p)
		if d.awaitsTermination(m, p) {
			keeps = nil
		}

	case starting:
		h = d.whyNotUp(e, s, "pod "+s.Name)
		h.causedElsewhere = h.causedElsewhere || p.terminates && h.trouble.patience == volumePatience
		if h.trouble.byRateLimit && d.count(e).ready == 0 { // the workload is down, and its old node has the image
			h.trouble.patience = longPatience
		}
		if d.mayReturn(m, s) {
			if h.trouble.kind == noTrouble && d.hangs(e, s) {
				h.trouble = troubleOfHang(&s.Pod)
				h.reason = "pod " + s.Name + " on node " + s.node + " " + h.trouble.text
			}
			h = d.judgeCrashes(e, m, s, h)
			keeps = append(keeps, d.nodesForReturn(m, s)...)
		}

	case backOnOldNode:
		// Each termination takes such successors on that node away, so such nodes go one at a time.
		h = wait{reason: fmt.Sprintf("pod %s on node %s tolerates the cordon, and moves only when that node is gone", s.Name, s.node), paused: true}
		keeps = nil
		if p.isAway || p.firstReusedNode != s.node {
			keeps = []string{s.node}
		}

	case lostWithOldNode:
		h = wait{reason: fmt.Sprintf("pod %s was on node %s, and Kubernetes has yet to replace it", s.Name, s.node)}
		keeps = nil
	}

	if m.State == uncreated || m.State == starting {
		h = d.unlessRejected(e, m, h)
	}

	r := d.judge(&m.clock, h)
	r.move, r.keeps = m, keeps
	if m.State == nodeless && d.now.Sub(m.Entered) >= maxNodeWait {
		r.stuck, r.lasting = true, true
	}
	d.waits[e.Workload] = append(d.waits[e.Workload], r)
}

// unlessRejected returns h, unless that has no trouble, and a new node's kubelet has just rejected a successor. Its owner then creates
// one after the other, and none lives long enough to show the reason.
func (d *decider) unlessRejected(e *entry, m *move, h wait) wait {
	isRunning := h.pod != nil && !h.pod.runningSince.IsZero()
	if h.trouble.kind != noTrouble || isRunning || d.seen.proven[m.Owner] {
		return h
	}

	for _, p := range d.seen.byWorkload[e.Workload] {
		isRejected := !p.live && !p.terminating && p.trouble.kind == refused
		if isRejected && d.seen.nodes[p.node].new && d.now.Sub(p.firstSeen) < time.Minute {
			return wait{reason: "its new pod on node " + p.node + " " + p.trouble.text, trouble: p.trouble, pod: p}
		}
	}

	return h
}

// awaitsTermination reports whether a missing pod can get a node only after the termination of its old one.
func (d *decider) awaitsTermination(m *move, p progress) bool {
	return m.State == nodeless && (d.seen.nodes[m.Node].isReplacedLater() || d.isCrowdedOut(m, p))
}

// isCrowdedOut reports whether a topology spread constraint keeps a successor from the nodes on which its owner's pods are known to work.
// A cordoned node still counts as a place without pods, so the successor may have to wait until that Node is deleted.
func (d *decider) isCrowdedOut(m *move, p progress) bool {
	return m.State == nodeless && p.firstNodeless != nil && p.firstNodeless.trouble.bySpread && d.seen.proven[m.Owner]
}

// AwaitsControlPlane describes a pod that fits on no node while a control-plane node is being replaced.
const AwaitsControlPlane = "waits for the new control-plane node, as expected"

// freshNode is how long a node may pass validation before it takes pods. Controllers have yet to remove its taints, and the scheduler has
// to look again.
const freshNode = time.Minute

func (d *decider) whyNodeless(e *entry, m *move, p progress) wait {
	s := cmp.Or(d.seen.pods[m.Successor], p.firstNodeless)
	h := wait{reason: "pod " + s.Name + " " + s.trouble.text, trouble: s.trouble, pod: s, paused: true}
	if d.isCrowdedOut(m, p) && !d.seen.stopping {
		h.trouble, h.paused, h.causedElsewhere = trouble{}, d.draining[m.Node], d.out.soak.Workloads > 0
		return h
	}

	// A pod that had no node before may have taken the new one, and will make up for the missing pod.
	isMadeUp := e.Capacity > 0 && d.count(e).starting > 0
	awaitsNode := d.seen.booting || d.now.Sub(d.seen.lastBooting) < freshNode || d.isReplacingNodeFor(e, m)
	h.causedElsewhere = awaitsNode || p.terminates || isMadeUp

	// The scheduler's reasons would read like a fault, although the pod is expected to be pending.
	if d.rules.ControlPlane && !d.seen.stopping && awaitsNode {
		h.reason = "pod " + s.Name + " " + AwaitsControlPlane
	}

	return h
}

// isReplacingNodeFor reports whether a node is about to be terminated whose replacement may take a missing pod. The pods of two nodes
// compete for the first replacement, so that need not be the pod's own node.
func (d *decider) isReplacingNodeFor(e *entry, m *move) bool {
	isBeingReplaced := func(name string) bool { return d.seen.nodes[name].draining && d.seen.nodes[name].isReplacedLater() }
	if isBeingReplaced(m.Node) {
		return true
	}

	// A node that still has a pod of the namespace waits for the missing one.
	needsTurn := func(p *observedPod) bool { return p.live && d.asked[p.podID] && p.Namespace == e.Workload.Namespace }
	for _, name := range d.seen.drained {
		if isBeingReplaced(name) && !slices.ContainsFunc(d.seen.byNode[name], needsTurn) {
			return true
		}
	}

	return false
}
