package workload

import (
	"cmp"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// Being ready proves little: an application may crash minutes after its start, and only on a new node. So a workload soaks. Until its first pod
// has run on a new worker for the soak time, at most half of its pods move, and an old worker stays that could take them back.

// A soak has the times of one workload's.
type soak struct {
	// Began is since when its first pod on a new node was ready, and Recovered since when the last that has crashed there is again.
	Began     time.Time `json:"began,omitzero"`
	Recovered time.Time `json:"recovered,omitzero"`
	// IsOver is true once its time has passed, and an observation has then shown its pods at work.
	IsOver bool `json:"over,omitempty"`
}

// longestSoak is how many times the soak time single crashes can make a workload soak.
const longestSoak = 3

// applyControls adds the operator's settings to an observation. Only workers have a soak, and a rollback never waits for one.
func (o *observation) applyControls(r Rules, c roll.Controls, s roll.Snapshot) {
	if r.ControlPlane || r.Rollback {
		return
	}

	isValid := len(s.Failures) == 0 && s.Etcd == "" && s.Fatal == "" && !s.HasBrokenRollout()
	o.soak, o.mayPilot = c.Soak, c.Soak > 0 && isValid && !c.Pause && !r.Canary
}

// soakEnds returns when the time of a workload's soak has passed; zero if it has not begun.
func (d *decider) soakEnds(e *entry) time.Time {
	switch latest := e.Soak.Began.Add((longestSoak - 1) * d.seen.soak); {
	case e.Soak.Began.IsZero():
		return time.Time{}
	case e.Soak.Recovered.IsZero():
		return e.Soak.Began.Add(d.seen.soak)
	case e.Soak.Recovered.After(latest):
		return latest.Add(d.seen.soak)
	}

	return e.Soak.Recovered.Add(d.seen.soak)
}

func (d *decider) isSoaking(e *entry) bool {
	return d.seen.soak > 0 && !e.Soak.Began.IsZero() && (!e.Soak.IsOver || d.now.Before(d.soakEnds(e)))
}

// endSoak ends the soak of a workload. Time alone does not: the run may have been paused, or a pod may just have failed. Such a pod recovers,
// or its move is opened again, which has a deadline.
func (d *decider) endSoak(e *entry) {
	if !d.isSoaking(e) {
		return
	}
	if d.now.Before(d.soakEnds(e)) {
		e.Soak.IsOver = false // the operator may have made it longer
		return
	}

	watched := e.onProbation()
	isInDoubt := func(p *observedPod) bool {
		restarts, isWatched := watched[p.UID]
		return isWatched && (d.isUnreadyOnNewNode(e, p) || d.crashesWithinSoak(p, restarts))
	}
	mostMayHang := d.holdsForMost(e, d.runsUnready)
	e.Soak.IsOver = !d.seen.hasOldWorkers || !mostMayHang && !slices.ContainsFunc(d.seen.byWorkload[e.Workload], isInDoubt)
}

// canSoak reports whether a pod is one that serves, and gets a successor on another node.
func (d *decider) canSoak(p *observedPod) bool {
	staysWithNode := p.owner.Kind == "DaemonSet" || d.kindServesNodes(p)
	return p.live && p.hasOwner() && !p.runsOnce && !staysWithNode && !d.rules.Ignores(p.workload, p.Name)
}

// followSoak begins the soak of a workload, and begins it again after a crash that is not its habit.
func (d *decider) followSoak(e *entry) {
	if d.seen.soak == 0 {
		return
	}

	hasOldPod, hasNewPod := false, false
	var firstReady, recovered time.Time
	for _, p := range d.seen.byWorkload[e.Workload] {
		n := d.seen.nodes[p.node]
		if !d.canSoak(p) || !n.old && !n.new {
			continue
		}

		hasOldPod, hasNewPod = hasOldPod || n.old, hasNewPod || n.new
		if n.new && p.up && (firstReady.IsZero() || p.readySince.Before(firstReady)) {
			firstReady = p.readySince
		}
		isUsual := e.IsUnsteady && !e.Habit.isEarly(p.lastRun)
		if n.new && p.crashes > 0 && p.lastExit.After(e.Soak.Began) && !isUsual {
			recovered = later(recovered, d.readySinceOrNow(p))
		}
	}

	switch {
	case e.Soak.Began.IsZero():
		if hasOldPod || len(e.Moves) > 0 {
			e.Soak.Began = firstReady
		}
	case hasOldPod && !hasNewPod: // its pods were put back, or the nodes that were new are now replaced themselves
		e.Soak, e.NoPilot = soak{}, false
	case !e.Soak.IsOver:
		e.Soak.Recovered = later(e.Soak.Recovered, recovered)
	}
}

func (d *decider) readySinceOrNow(p *observedPod) time.Time {
	if p.ready {
		return p.readySince
	}
	return d.now
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// places says where the pods of a workload are.
type places struct {
	// moved counts those on new nodes, and those that are on their way. isUnderWay is true if the next that is up may be on a new node.
	moved      int
	isUnderWay bool
	// staying has the ready pods on other nodes.
	staying map[podID]bool
}

func (d *decider) placesOf(e *entry) places {
	if d.seen.soak == 0 {
		return places{}
	}

	at, isCounted := places{staying: map[podID]bool{}}, map[podID]bool{}
	for _, m := range e.Moves {
		if m.State.needsSuccessor() && m.State != backOnOldNode {
			at.moved++
			at.isUnderWay = at.isUnderWay || m.State != nodeless
			isCounted[m.Pod], isCounted[m.Successor] = true, true
		}
	}

	for _, p := range d.seen.byWorkload[e.Workload] {
		switch {
		case isCounted[p.podID] || !d.canSoak(p):
		case d.seen.nodes[p.node].new:
			at.moved++
		case p.ready:
			at.staying[p.podID] = true
		}
	}

	return at
}

// send counts a pod as moved.
func (at *places) send(p *observedPod) {
	at.moved, at.isUnderWay = at.moved+1, true
	delete(at.staying, p.podID)
}

// free returns how many more pods may move during the soak. The first one always may.
func (at *places) free() int { return max((at.moved+len(at.staying))/2, 1) - at.moved }

// awaitsSoak reports whether a pod has to stay, although it is ready to move.
func (d *decider) awaitsSoak(t *turn, m *move, p *observedPod) bool {
	if !t.places.staying[p.podID] || d.mustEnd[m.Node] {
		return false
	}

	// An empty old node counts for a spread constraint, so its successor might get no node while the soak of any workload keeps one.
	if p.spread != nil && t.places.moved > 0 && d.out.soak.Workloads > 0 {
		return true
	}

	isAboutToSoak := t.entry.Soak.Began.IsZero() && t.places.isUnderWay
	mayGetDrainedNode := p.toleratesCordon && d.seen.nodes[m.Node].detached && d.seen.hasNodeThatEndsFirst()

	return (d.isSoaking(t.entry) || isAboutToSoak || mayGetDrainedNode) && t.places.free() <= 0
}

// hasNodeThatEndsFirst reports whether a drained node can be terminated before any pod moves that tolerates the cordon. The scheduler would
// prefer it for such a pod's successor, since it is empty.
func (o *observation) hasNodeThatEndsFirst() bool {
	hasToMove := func(p *observedPod) bool {
		return p.toleratesCordon && p.live && !p.unwatched && !p.runsOnce && p.owner.Kind != "DaemonSet"
	}

	return slices.ContainsFunc(o.drained, func(name string) bool { return !slices.ContainsFunc(o.byNode[name], hasToMove) })
}

// surveySoaks tells the roll which nodes to keep, and which to drain later.
func (d *decider) surveySoaks() {
	if d.seen.soak == 0 || !d.seen.hasOldWorkers {
		return
	}

	s := roll.Soak{Keeps: map[string]bool{}, Delays: map[string]bool{}, Avoids: map[string]bool{}}
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			d.mustEnd[m.Node] = d.mustEnd[m.Node] || m.State == nodeless && d.seen.nodes[m.Node].isReplacedLater()
		}

		isSoaking := d.isSoaking(e)
		if isSoaking {
			s.Workloads++
		}
		if ends := later(d.soakEnds(e), d.now); isSoaking && ends.After(s.Until) {
			s.Last, s.Until = e.Workload.String(), ends
		}
		if !isSoaking && !e.Soak.Began.IsZero() {
			continue
		}

		at, byNode := d.placesOf(e), map[string]int{}
		for id := range at.staying {
			byNode[d.seen.pods[id].node]++
		}
		for name, pods := range byNode {
			if pods > at.free() {
				s.Avoids[name], s.Delays[name] = true, s.Delays[name] || isSoaking
			}
		}
	}

	if s.Workloads > 0 {
		for _, name := range d.lastOldWorkers() {
			s.Keeps[name] = !d.mustEnd[name]
		}
	}
	d.out.soak = s
}

// lastOldWorkers returns the drained nodes of the pools that have no other old worker to take pods back.
func (d *decider) lastOldWorkers() (names []string) {
	hasOther := map[string]bool{}
	for _, n := range d.seen.nodes {
		if n.old && n.healthy && !n.detached && !n.cordoned && !n.interrupted {
			hasOther[n.pool] = true
		}
	}

	for _, name := range d.seen.drained {
		if n := d.seen.nodes[name]; n.mayTakePodsBack && !hasOther[n.pool] {
			names = append(names, name)
		}
	}

	return names
}

// findRefilledNodes finds the drained workers on which pods have started since. The scheduler even prefers them, for being empty.
func (d *decider) findRefilledNodes() {
	if d.rules.ControlPlane {
		return
	}

	hasNoMove := func(p *observedPod) bool {
		e := cmp.Or(d.entries[p.workload], &entry{})
		return p.toleratesCordon && !d.kindServesNodes(p) && d.needsMove(p) && !e.isBackOnOldNode(p) && !d.rules.Ignores(p.workload, p.Name)
	}

	d.out.soak.Refilled = map[string]bool{}
	for _, name := range d.seen.drained {
		d.out.soak.Refilled[name] = !d.draining[name] && slices.ContainsFunc(d.seen.byNode[name], hasNoMove)
	}
}

// findRestingDrains finds the drains that wait only for the soak. The roll reports that wait, once for all.
func (d *decider) findRestingDrains() {
	d.out.resting = map[string]bool{}
	isBusy := map[string]bool{}
	for _, waits := range d.waits {
		for _, w := range waits {
			switch {
			case w.move == nil:
			case w.soaks:
				d.out.resting[w.move.Node] = true
			default:
				isBusy[w.move.Node] = true
			}
		}
	}

	for name := range d.out.resting {
		d.out.resting[name] = !isBusy[name] && d.seen.nodes[name].healthy
	}
}
