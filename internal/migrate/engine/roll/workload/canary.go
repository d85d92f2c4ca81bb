package workload

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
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
	// A pod is steady if it is ready, and none of its containers has ended within steadySince.
	steadySince = time.Hour
)

func (d *decider) isSteady(p *observedPod) bool {
	return p.ready && d.now.Sub(p.lastExit) >= steadySince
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
	case e.Canary != nil && e.Canary.Pod == s.podID:
	case e.Arrivals == nil:
		e.Arrivals = map[types.UID]int{s.UID: s.restarts}
	default:
		e.Arrivals[s.UID] = s.restarts
	}
}

// reviewCanary counts the canary's predecessor as missing again if the canary has begun to crash.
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
	case !p.up && p.crashes > e.Canary.Restarts:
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
		case !p.up && p.crashes > restarts: // the predecessor is forgotten, and its name leads to the successor
			d.reopenMove(e, &move{Pod: podID{Namespace: p.Namespace, Name: p.Name}, RestartsAtArrival: restarts}, p)
		case d.now.Sub(p.readySince) < probation || !p.ready || d.isSoaking(e):
			e.Arrivals[p.UID] = restarts
		}
	}
}

// reopenMove makes a pod that has been up the successor of a missing one again.
func (d *decider) reopenMove(e *entry, m *move, successor *observedPod) {
	known := e.Known
	e.Known = newPodSet(d.seen.byWorkload[e.Workload], func(p *observedPod) bool { return p != successor && known.has(p) })
	e.UpWithoutMoves = max(e.UpWithoutMoves, d.count(e).up+1)

	m.Owner, m.State, m.Entered, m.Steady, m.RestartsBefore = successor.owner, starting, d.now, true, m.RestartsAtArrival
	e.Moves = append(e.Moves, m)
}
