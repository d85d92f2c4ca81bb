package workload

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// This file brings the moves up to date with an observation: which old pods are gone, which pods succeed them, and which moves are done.

func (d *decider) follow(e *entry) {
	d.reviewHabit(e)
	d.reviewCanary(e)
	d.reviewArrivals(e)
	e.putMissingFirst()
	e.Moves = slices.DeleteFunc(e.Moves, func(m *move) bool { return !d.followOldPod(e, m) })
	if !e.hasMove(state.needsSuccessor) {
		e.Known, e.BackOnOldNodes, e.UpWithoutMoves = nil, nil, 0
		return
	}

	pods := d.seen.byWorkload[e.Workload]
	if e.Known == nil { // the first format of the ledger does not say
		e.Known = newPodSet(pods, func(p *observedPod) bool { return p.up })
	}
	d.notePodsBackOnOldNodes(e)

	f := &follower{entry: e, done: map[*move]bool{}}
	d.assignSuccessors(f)
	d.updateStates(f)
	d.writeOff(f)
	d.closeMoves(f)
}

// putMissingFirst keeps the missing pods in the order of their evictions, which a budget lets through in any order.
func (e *entry) putMissingFirst() {
	var missing, others []*move
	for _, m := range e.Moves {
		if m.State.isMissing() {
			missing = append(missing, m)
		} else {
			others = append(others, m)
		}
	}

	e.Moves = append(missing, others...)
}

// notePodsBackOnOldNodes finds the successors that serve on a drained node. A pod that tolerates a cordon may be scheduled there, which the scheduler
// even prefers for being empty. That proves nothing about new nodes, and another eviction would only repeat it.
func (d *decider) notePodsBackOnOldNodes(e *entry) {
	var back []types.UID
	for _, p := range d.seen.byWorkload[e.Workload] {
		if !p.toleratesCordon || !p.live || e.Known.has(p) || d.asked[p.podID] {
			continue
		}

		// Its status stays ready for a while after its node has gone.
		n, nodeExists := d.seen.nodes[p.node]
		isReopened := nodeExists && !n.draining
		if p.up && n.old && n.draining || e.isBackOnOldNode(p) && !isReopened {
			back = append(back, p.UID)
		}
	}

	e.BackOnOldNodes = back
}

func (e *entry) isBackOnOldNode(p *observedPod) bool { return slices.Contains(e.BackOnOldNodes, p.UID) }

// countsAsUp reports whether a pod is up, and will stay after the moves.
func (e *entry) countsAsUp(p *observedPod) bool {
	return p.up && !p.isReleased() && !e.isBackOnOldNode(p)
}

// A follower follows the moves of one workload that expect successors.
type follower struct {
	entry *entry
	// moves are those whose owner lacks a pod, the missing ones first.
	moves []*move
	// done has the moves that need nothing more.
	done map[*move]bool
}

// assignSuccessors gives each move its successor. That is the pod with the same name if there is one, or the canary that has replaced it.
// Other pods are interchangeable, so the most advanced one goes to the pod that has been missing longest.
func (d *decider) assignSuccessors(f *follower) {
	var missing, running []*move
	for _, m := range f.entry.Moves {
		p := d.seen.inPlace(m.Pod)
		switch {
		case m.State.isMissing():
			missing = append(missing, m)
		case m.State.needsSuccessor() && p.isReleased():
			running = append(running, m)
		}
	}
	f.moves = append(missing, running...)

	byName := map[string]*move{}
	for _, m := range f.moves {
		m.Successor, byName[m.Pod.Name] = podID{}, m
		if f.entry.Canary != nil && f.entry.Canary.Replaces == m.Pod {
			byName[f.entry.Canary.Pod.Name] = m
		}
	}

	anonymous := map[health.Ref][]*observedPod{}
	for _, p := range d.newcomers(f) {
		if m := byName[p.Name]; m != nil {
			m.Successor = p.podID
		} else if !p.owner.Is("StatefulSet") {
			anonymous[p.owner] = append(anonymous[p.owner], p)
		}
	}

	for _, m := range f.moves {
		left := anonymous[m.Owner]
		if m.Successor == (podID{}) && len(left) > 0 {
			m.Successor, anonymous[m.Owner] = left[0].podID, left[1:]
		}
	}
}

// newcomers returns the pods that may be successors, the most advanced first.
func (d *decider) newcomers(f *follower) (pods []*observedPod) {
	for _, p := range d.seen.byWorkload[f.entry.Workload] {
		if p.live && !p.isReleased() && !f.entry.Known.has(p) {
			pods = append(pods, p)
		}
	}

	backlog := func(p *observedPod) int {
		switch {
		case f.entry.countsAsUp(p):
			return 0
		case p.ready:
			return 1
		case p.trouble.kind == noTrouble:
			return 2
		}
		return 3
	}
	slices.SortFunc(pods, func(a, b *observedPod) int {
		return cmp.Or(cmp.Compare(backlog(a), backlog(b)), a.created.Compare(b.created), strings.Compare(a.Name, b.Name))
	})

	return pods
}

// updateStates gives each move the state that its successor is in.
func (d *decider) updateStates(f *follower) {
	// A StatefulSet creates no pod while an earlier one lacks a node, and that pod would lack one too.
	lacksNodes := false
	for _, m := range f.moves {
		s := d.seen.pods[m.Successor]
		lacksNodes = lacksNodes || s != nil && s.trouble.kind == unschedulable && m.State.isMissing()
	}

	expected := map[health.Ref]int{}
	for _, m := range f.moves {
		s, old := d.seen.pods[m.Successor], d.seen.pods[m.Pod]
		isTerminating := old != nil && old.terminating

		var next condition
		switch {
		case s == nil && isTerminating:
			next = podIsGone
		case s == nil && !d.isStillWanted(f, m, expected):
			d.endWithoutSuccessor(f, m)
		case s == nil && lacksNodes:
			next = successorFitsNowhere
		case s == nil:
			next = successorIsNotCreated
		case f.entry.isBackOnOldNode(s) && d.seen.nodes[s.node].healthy:
			next = successorServesOnDrainedNode
		case f.entry.isBackOnOldNode(s):
			next = successorHasLostItsNode
		case d.hasArrived(f, m, s):
			f.done[m] = true
		case s.trouble.kind == unschedulable:
			next = successorFitsNowhere
		default:
			next = successorIsStarting
		}

		if m.State.isMissing() && !f.done[m] {
			m.apply(next, d.now)
		}
	}
}

// endWithoutSuccessor ends a move whose owner has been scaled down. A released pod goes back into its ReplicaSet, which chooses the pod
// that it does not want, and deletes it without asking a budget.
func (d *decider) endWithoutSuccessor(f *follower, m *move) {
	if m.State.isRunning() {
		m.apply(mustStayInReplicaSet, d.now)
		return
	}

	f.done[m] = true
}

// hasArrived reports whether a successor does what its predecessor did.
func (d *decider) hasArrived(f *follower, m *move, s *observedPod) bool {
	if m.Standby && s.hasRunFor(s.minReady(d.rules), d.now) {
		return true
	}

	if least := d.timeToOutlast(f.entry, m, s); least > 0 {
		return s.up && d.now.Sub(s.readySince) >= least
	}

	// A Deployment may ask for more than --min-ready before its rollout goes on.
	if s.up && !m.State.isMissing() {
		deployment, _ := d.ownerFact(f.entry.Workload, settled)
		return d.now.Sub(s.readySince) >= deployment.owner.MinReady
	}

	return s.up
}

// creationGrace is how long an owner gets to create a pod, if Muster cannot tell whether it still wants one.
const creationGrace = 30 * time.Second

// isStillWanted reports whether a successor that does not exist is to be expected. A rollout or an autoscaler scales the owner down, and so
// neither is mistaken for a loss. expected counts the successors that each owner has yet to create.
func (d *decider) isStillWanted(f *follower, m *move, expected map[health.Ref]int) bool {
	answer, known := d.ownerFact(m.Owner, current)
	owner := answer.owner
	if !known {
		return true
	}

	// A rollout scales the old owner down first where pods are not ready, and so takes a successor away before the workload has another.
	// It may fail by itself, and never stops a run. So the wait for one ends well before the deadline.
	t := d.count(f.entry)
	awaitsRollout := t.starting > 0 && t.up < f.entry.UpWithoutMoves && d.now.Sub(m.Entered) < d.rules.Timeout/2

	if !owner.HasReplicas {
		// A custom resource has been scaled down, as far as anyone can tell, if its spec has changed.
		hasChanged := m.Generation != 0 && owner.Generation != m.Generation
		isInDoubt := answer.isDenied() || hasChanged || m.RunsOnce
		hasWaited := m.State == uncreated && !m.Since.IsZero() && min(d.now.Sub(m.Since), d.now.Sub(m.Entered)) >= creationGrace

		return !isInDoubt || !hasWaited || awaitsRollout && !m.RunsOnce
	}

	if owner.Job.Failure != "" {
		d.giveUp(f.entry.Workload, "Muster has evicted its pod, and "+quote("", owner.Job.Failure))
	}

	expected[m.Owner]++
	isBelowReplicas := m.Owner.Is("StatefulSet") && nextpod.Ordinal(m.Pod.Name) < owner.Wanted
	if isBelowReplicas || t.live[m.Owner]+expected[m.Owner] <= owner.Wanted {
		return true
	}

	// A Deployment empties a ReplicaSet only when its strategy can do without those pods.
	if owner.Wanted == 0 && m.State.isRunning() {
		return false
	}

	return awaitsRollout
}

// writeOff marks the moves as done whose successor is not up, but is not needed either, since another pod does its work. That is so for a
// standby that takes over, and for a pod that had no node before and has taken the new one.
func (d *decider) writeOff(f *follower) {
	open := 0
	for _, m := range f.moves {
		if !f.done[m] && !m.Standby {
			open++
		}
	}

	up := d.count(f.entry).up
	for _, m := range f.moves {
		s := d.seen.pods[m.Successor]
		if s == nil || f.done[m] || m.Standby {
			continue
		}

		isLikeTheOthers := f.entry.HasStandbys && !s.ready && s.restarts == 0 && s.hasRunFor(d.rules.MinReady, d.now)
		standsBy := m.State == starting && (isLikeTheOthers || d.standsBy(s))
		isSurplus := m.State == nodeless && f.entry.Capacity > 0 && d.seen.proven[m.Owner]
		if standsBy && up+open > f.entry.UpWithoutMoves || isSurplus && up+open > f.entry.Capacity {
			f.done[m] = true
			open--
		}
	}
}

// closeMoves lets the old pods go whose successors are there, and removes the moves that have nothing left to wait for.
func (d *decider) closeMoves(f *follower) {
	inUse, used := map[podID]bool{}, map[podID]bool{}
	for _, m := range f.moves {
		switch {
		case f.done[m] && m.State.isMissing():
			used[m.Successor] = true
			d.noteArrival(f.entry, m)
			continue
		case f.done[m]:
			m.apply(successorIsUp, d.now)
		case m.State == replaced:
			m.apply(mustWaitForSuccessor, d.now)
		}
		inUse[m.Successor] = true
	}
	f.entry.Moves = slices.DeleteFunc(f.entry.Moves, func(m *move) bool { return f.done[m] && m.State.isMissing() })

	// A pod that is up and succeeds nobody has been scaled up, and must not pass for the successor of a later move.
	known := f.entry.Known
	f.entry.Known = newPodSet(d.seen.byWorkload[f.entry.Workload], func(p *observedPod) bool {
		return known.has(p) || used[p.podID] || !p.live || f.entry.countsAsUp(p) && !inUse[p.podID]
	})
	if !f.entry.hasMove(state.needsSuccessor) {
		f.entry.Known, f.entry.BackOnOldNodes, f.entry.UpWithoutMoves = nil, nil, 0
	}
}
