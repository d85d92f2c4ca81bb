package workload

import (
	"cmp"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// If each workload began to soak only with the drain of one of its nodes, the soaks would follow each other. So one pod of each, its pilot,
// moves as soon as a new node has room for it. It moves like any other pod, but the watch evicts it, since its node has no drain.

// pilotPatience is how long a pilot may wait for its turn, for its budget or for a load balancer. Its drain has a deadline for those.
const pilotPatience = 6 * time.Minute

// choosePilots opens a move for one pod of each workload that has none on a new node, as far as there is room.
func (d *decider) choosePilots() {
	if !d.seen.mayPilot || !d.ledger.FailedAt.IsZero() {
		return
	}

	var waiting []*entry
	for _, e := range d.ledger.Entries {
		if e.Soak.Began.IsZero() && !e.NoPilot && len(e.Moves) == 0 && len(d.candidatesForPilot(e)) > 0 {
			waiting = append(waiting, e)
		}
	}
	if len(waiting) == 0 {
		return
	}

	nodes, hasNodes := d.fact(read{kind: readNodes}, recent)
	volumes, hasVolumes := d.fact(read{kind: readVolumes}, settled)
	if !hasNodes || !hasVolumes {
		return
	}

	// The pods that cannot surge move one after the other when the soak is over, so theirs should end first.
	surges := func(e *entry) bool { return e.Workload.Is("Deployment") }
	slices.SortStableFunc(waiting, func(a, b *entry) int { return lists.TrueFirst(!surges(a), !surges(b)) })

	free := d.newVacancies(nodes.nodes)
	for _, e := range waiting {
		for _, p := range d.candidatesForPilot(e) {
			hasLocalVolume := slices.ContainsFunc(volumes.volumes.On(p.node, []podmove.Pod{p.described}), p.described.Mounts)
			if !hasLocalVolume && !d.seen.hasFailedChecks(p.node) && free.take(p) {
				d.openPilot(p)
				break
			}
		}
	}
}

// candidatesForPilot returns the pods of a workload that could be its pilot. It has none if it lacks a pod, or if a pod moves soon anyway.
func (d *decider) candidatesForPilot(e *entry) (pods []*observedPod) {
	onNode := map[string]int{}
	for _, p := range d.seen.byWorkload[e.Workload] {
		if !d.canSoak(p) {
			continue
		}

		n := d.seen.nodes[p.node]
		if !p.up || n.new || n.draining || d.draining[p.node] || slices.Contains(d.seen.next, p.node) {
			return nil
		}

		// Only the taint keeps the scheduler from choosing the same node again.
		onNode[p.node]++
		if n.old && n.healthy && n.tainted && !p.isReleased() && len(p.described.DataPaths) == 0 {
			pods = append(pods, p)
		}
	}

	// Only a steady pod shows that a new node makes it crash. The drain of the node with most of its pods is the likeliest to wait for the soak.
	slices.SortStableFunc(pods, func(a, b *observedPod) int {
		return cmp.Or(lists.TrueFirst(d.isSteady(a), d.isSteady(b)), cmp.Compare(onNode[b.node], onNode[a.node]))
	})

	return pods
}

func (d *decider) openPilot(p *observedPod) {
	// A pod that tolerates all taints may get its own node again. That costs nothing only if it serves meanwhile.
	j := d.judgePod(p, 0)
	mayMove := j.Way == podmove.Surges || j.Way == podmove.IsEvicted && !p.toleratesCordon
	if j.unknown != nil || !mayMove {
		return
	}

	d.asked[p.podID] = true
	if m := d.openMove(p); m != nil {
		m.IsPilot = true
	} else {
		delete(d.asked, p.podID)
	}
}

// followPilot reports whether a pilot that still runs goes on. Otherwise its workload waits for a drain.
func (d *decider) followPilot(e *entry, m *move) bool {
	s := d.seen.inPlace(m.Successor)
	staysOnOldNodes := s != nil && s.node != "" && !d.seen.nodes[s.node].new
	isKeptWaiting := m.State != released && m.State != trying && d.now.Sub(m.Entered) >= pilotPatience
	isRefused := !m.RefusedAt.IsZero()

	e.NoPilot = e.NoPilot || staysOnOldNodes || isKeptWaiting || isRefused || m.AfterCordon
	if e.NoPilot || !d.seen.nodes[m.Node].old || d.seen.stopping || d.seen.hasFailedChecks(m.Node) {
		return false
	}

	d.asked[m.Pod] = true
	return true
}

// evictPilots evicts the pilots that may be stopped. A workload has only one, wherever its successor goes.
func (d *decider) evictPilots() {
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			e.NoPilot = e.NoPilot || m.IsPilot && m.State.isMissing()
			if m.IsPilot && d.out.evictable[m.Pod] != "" && d.mayLeave(m.Node) {
				d.out.evictions = append(d.out.evictions, m.Pod)
			}
		}
	}
}
