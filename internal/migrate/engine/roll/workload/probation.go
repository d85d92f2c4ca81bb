package workload

import (
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// A canary is a workload's first pod that was up on a new node. An application may need a while to crash, such as one that does not know
// its memory limit on a node with cgroup v2. So it is watched for some more time, as all later successors are.
type canary struct {
	Pod podID `json:"pod"`
	// Replaces is its predecessor, which ran on Node.
	Replaces podID     `json:"replaces"`
	Node     string    `json:"node"`
	Until    time.Time `json:"until"`
	// Restarts are those that it had when it was first up.
	Restarts int `json:"restarts,omitempty"`
}

const (
	// probation is how long a successor is watched at least. It is watched for as long as its workload soaks, too.
	probation = 15 * time.Minute
	// A pod is steady if it is ready, and runs for steadySince between its crashes.
	steadySince = time.Hour
	// longestBlip is how long a pod that has been up may be unready before it counts as hung.
	longestBlip = 30 * time.Second
)

func (d *decider) isSteady(p *observedPod) bool {
	sinceExit := d.now.Sub(p.lastExit)
	hasOnlyStumbled := p.lastRun < longRun && sinceExit >= backOffReset

	return p.ready && (max(sinceExit, p.lastRun) >= steadySince || hasOnlyStumbled)
}

// noteArrival puts the successor of a finished move on probation, if it is on a new node. Only a pod that did not crash before can show
// that the new node makes it crash.
func (d *decider) noteArrival(e *entry, m *move) {
	s := d.seen.pods[m.Successor]
	if s == nil || !s.up || !d.seen.nodes[s.node].new || !m.Steady || m.RunsOnce {
		return
	}

	switch {
	case !e.HadCanary:
		e.Canary = &canary{Pod: s.podID, Replaces: m.Pod, Node: m.Node, Until: d.now.Add(probation), Restarts: s.restarts}
		e.HadCanary = true
	case e.Canary == nil || e.Canary.Pod != s.podID:
		e.addArrival(s, s.restarts)
	}
}

// reviewCanary counts the canary's predecessor as missing again if the canary has begun to fail.
func (d *decider) reviewCanary(e *entry) {
	if e.Canary == nil {
		return
	}
	for _, m := range e.Moves {
		if m.Pod == e.Canary.Replaces {
			return
		}
	}

	p := d.seen.inPlace(e.Canary.Pod)
	hasPassed := d.now.After(e.Canary.Until) && !d.isSoaking(e)
	switch {
	case p == nil || hasPassed:
		e.Canary, e.HadCanary = nil, hasPassed
	case d.failsProbation(e, p, e.Canary.Restarts):
		d.reopenMove(e, &move{Pod: e.Canary.Replaces, Node: e.Canary.Node, RestartsAtArrival: e.Canary.Restarts}, p)
	}
}

// reviewArrivals does the same for the later successors, for as long as an old worker could take them back.
func (d *decider) reviewArrivals(e *entry) {
	before := e.Arrivals
	e.Arrivals = nil
	if len(before) == 0 || !d.seen.hasOldWorkers {
		return
	}

	e.Arrivals = map[types.UID]int{}
	for _, p := range d.seen.byWorkload[e.Workload] {
		restarts, hasArrived := before[p.UID]
		switch {
		case !hasArrived || !p.live:
		case d.failsProbation(e, p, restarts): // the predecessor is forgotten, and its name leads to the successor
			d.reopenMove(e, &move{Pod: podID{Namespace: p.Namespace, Name: p.Name}, RestartsAtArrival: restarts}, p)
		case d.now.Sub(p.readySince) < probation || !p.ready || d.isSoaking(e):
			e.Arrivals[p.UID] = restarts
		}
	}
}

// noteUnmovedArrivals puts the pods on probation that have reached a new node without a move, as after a scale-up. They soak for their workload
// like a successor. Those of a rollout are left out, since a new template may fail by itself.
func (d *decider) noteUnmovedArrivals(e *entry) {
	if !d.isSoaking(e) || e.IsUnsteady {
		return
	}

	isSteady := map[health.Ref]bool{} // by the owners with pods on old nodes
	for _, p := range d.seen.byWorkload[e.Workload] {
		if before, isKnown := isSteady[p.owner]; p.live && d.seen.nodes[p.node].old {
			isSteady[p.owner] = d.isSteady(p) && (before || !isKnown)
		}
	}

	watched := e.onProbation()
	for _, p := range d.seen.byWorkload[e.Workload] {
		_, isWatched := watched[p.UID]
		if !isWatched && p.up && d.canSoak(p) && d.seen.nodes[p.node].new && isSteady[p.owner] && e.Known.has(p) {
			e.addArrival(p, p.restarts)
		}
	}
}

// addArrival puts a pod on probation. Its earlier restarts do not count against it.
func (e *entry) addArrival(p *observedPod, earlierRestarts int) {
	if e.Arrivals == nil {
		e.Arrivals = map[types.UID]int{}
	}
	e.Arrivals[p.UID] = earlierRestarts
}

// onProbation returns the pods that are compared with a steady pod, each with the restarts that it had when it was first up.
func (e *entry) onProbation() map[types.UID]int {
	pods := map[types.UID]int{}
	maps.Copy(pods, e.Arrivals)
	if e.Canary != nil {
		pods[e.Canary.Pod.UID] = e.Canary.Restarts
	}
	for _, m := range e.Moves {
		if m.Steady && m.State == starting {
			pods[m.Successor.UID] = m.RestartsAtArrival
		}
	}

	return pods
}

// failsProbation reports whether a pod that has been up has crashed since, or hangs. One that is up again has to keep crashing, which a
// process that resumes a run may find.
func (d *decider) failsProbation(e *entry, p *observedPod, restartsBefore int) bool {
	return !p.up && p.crashes > restartsBefore || d.crashesWithinSoak(p, restartsBefore) || d.hangs(e, p)
}

// crashesWithinSoak reports whether a pod keeps crashing, after runs that are shorter than the soak.
func (d *decider) crashesWithinSoak(p *observedPod, restartsBefore int) bool {
	return d.keepsCrashing(p, restartsBefore) && p.lastRun <= d.seen.soak
}

// isUnreadyOnNewNode reports whether a pod that has been ready is not, although its node works and it is no standby.
func (d *decider) isUnreadyOnNewNode(e *entry, p *observedPod) bool {
	n := d.seen.nodes[p.node]
	return n.new && n.healthy && !e.HasStandbys && d.hasLostReadiness(p)
}

// hangs reports whether a pod has stopped being ready during the soak, and no pod of another workload is away that it might need.
func (d *decider) hangs(e *entry, p *observedPod) bool {
	if !d.isSoaking(e) || !d.isUnreadyOnNewNode(e, p) || d.now.Sub(p.readyChanged) < longestBlip {
		return false
	}

	isAway := func(m *move) bool {
		s := d.seen.pods[m.Successor]
		return m.isDown() && (s == nil || !d.hasLostReadiness(s))
	}
	return !slices.ContainsFunc(d.ledger.Entries, func(other *entry) bool { return other != e && slices.ContainsFunc(other.Moves, isAway) })
}

// reopenMove makes a pod that has been up the successor of a missing one again.
func (d *decider) reopenMove(e *entry, m *move, successor *observedPod) {
	known := e.Known
	e.Known = newPodSet(d.seen.byWorkload[e.Workload], func(p *observedPod) bool { return p != successor && known.has(p) })

	upBefore := d.count(e).up
	if !successor.up {
		upBefore++
	}
	e.UpWithoutMoves = max(e.UpWithoutMoves, upBefore)

	m.Owner, m.State, m.Entered, m.Steady, m.RestartsBefore = successor.owner, starting, d.now, true, m.RestartsAtArrival
	e.Moves = append(e.Moves, m)
}
