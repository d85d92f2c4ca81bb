package workload

import (
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// afterRestart is how long a pod that has restarted must be ready. Without a readiness probe, a pod in a crash loop is Ready between
// its crashes.
const afterRestart = time.Minute

// An observation is one snapshot of the cluster with its pods, indexed.
type observation struct {
	// began is when the pods were listed.
	began time.Time
	nodes map[string]node
	// booting is true while a node is on its way.
	booting bool

	// replacedNext are the nodes that the roll has drained or drains, and whose replacement comes after their termination.
	replacedNext []string

	pods    map[podID]*observedPod
	byOwner map[Ref][]*observedPod
	// owners has the owners of each workload: during a rollout, a Deployment has several.
	owners map[Ref][]Ref
	// proven has the owners of which a pod is up on a new node.
	proven map[Ref]bool
}

// node is the Node of an instance that the roll knows.
type node struct {
	// pool is its instance group. The control plane is one pool, since each of its groups has a single node.
	pool string
	// old nodes are replaced by this roll, and new ones stay. Some are neither, such as the control plane while workers are replaced.
	old, new bool
	healthy  bool
	cordoned bool
	// drainedByRoll is true if the roll has cordoned it.
	drainedByRoll bool
	// replacedLater is true if its replacement is launched only after its termination.
	replacedLater bool
}

type observedPod struct {
	Pod
	// readySince is when the pod was first seen ready, by this machine's clock; zero if it is not ready.
	readySince time.Time
	// up is true if it has been ready for long enough to be counted on.
	up bool
	// rebounded is true if it would be up, but has been scheduled onto a drained node.
	rebounded bool
}

// newObservation indexes a snapshot. previous is nil for the first.
func newObservation(c Config, s roll.Snapshot, pods []Pod, previous *observation) *observation {
	o := &observation{
		began: s.Time, nodes: map[string]node{},
		pods: make(map[podID]*observedPod, len(pods)), byOwner: map[Ref][]*observedPod{}, owners: map[Ref][]Ref{}, proven: map[Ref]bool{},
	}
	o.addNodes(c, s)

	for _, summary := range pods {
		p := &observedPod{Pod: summary, readySince: o.firstSeenReady(summary, previous)}
		p.up = p.ready && o.began.Sub(p.readySince) >= p.minReady(c)
		o.pods[p.podID] = p
		if !p.hasOwner() || p.unwatched {
			continue
		}
		if o.byOwner[p.owner] == nil {
			o.owners[p.workload] = append(o.owners[p.workload], p.owner)
		}
		o.byOwner[p.owner] = append(o.byOwner[p.owner], p)
		if p.up && o.nodes[p.node].new {
			o.proven[p.owner] = true
		}
	}

	// After the canary, a pod has to show that it stays ready only if no probe has tested it.
	for owner := range o.proven {
		for _, p := range o.byOwner[owner] {
			p.up = p.up || p.ready && p.probed && p.restarts == 0
		}
	}
	return o
}

func (o *observation) addNodes(c Config, s roll.Snapshot) {
	for _, g := range s.Groups {
		pool := g.Name
		if g.ControlPlane {
			pool = ""
		}
		staysForNow := g.ControlPlane && !c.ControlPlane
		o.booting = o.booting || g.MissingCount() > 0

		for _, i := range g.Instances {
			healthy := i.Node != nil && i.Node.Problem == ""
			isRecent := i.Launched.IsZero() || s.Time.Sub(i.Launched) < c.JoinTimeout
			if !healthy && isRecent && !i.Outdated && !i.Warm && !i.Stopped {
				o.booting = true
			}
			if i.Node != nil {
				o.nodes[i.Node.Name] = node{
					pool: pool, old: i.Outdated, new: !i.Outdated && !staysForNow, healthy: healthy,
					cordoned: i.Node.Cordoned, drainedByRoll: i.Node.Draining, replacedLater: !i.Detached,
				}
				if i.Outdated && i.Node.Draining && !i.Detached {
					o.replacedNext = append(o.replacedNext, i.Node.Name)
				}
			}
		}
	}
}

// firstSeenReady returns since when a pod has been ready. It relies on the node's clock only for the time before the first observation.
func (o *observation) firstSeenReady(p Pod, previous *observation) time.Time {
	switch {
	case !p.ready:
		return time.Time{}
	case previous == nil && p.readyAt.Before(o.began):
		return p.readyAt
	case previous == nil:
		return o.began
	}

	if before := previous.pods[p.podID]; before != nil && before.ready && before.restarts == p.restarts {
		return before.readySince
	}
	return o.began
}

// minReady returns how long a pod must be ready until it counts as up.
func (p Pod) minReady(c Config) time.Duration {
	switch {
	case p.runsOnce:
		return 0
	case p.restarts > 0:
		return max(c.MinReady, afterRestart)
	}
	return c.MinReady
}

// countUp returns how many pods of an owner are up.
func (o *observation) countUp(owner Ref) (n int) {
	for _, p := range o.byOwner[owner] {
		if p.up {
			n++
		}
	}
	return n
}

// countUpInWorkload returns how many pods of a workload are up, whichever of its owners has them.
func (o *observation) countUpInWorkload(workload Ref) (n int) {
	for _, owner := range o.owners[workload] {
		n += o.countUp(owner)
	}
	return n
}

// countLive returns how many pods an owner has, whether or not they work.
func (o *observation) countLive(owner Ref) (n int) {
	for _, p := range o.byOwner[owner] {
		if p.isLive() {
			n++
		}
	}
	return n
}

// replacesNodeWithout reports whether a node is about to be replaced that has no pod of an owner left, and so does not wait for it.
func (o *observation) replacesNodeWithout(owner Ref) bool {
	for _, name := range o.replacedNext {
		hasPod := false
		for _, p := range o.byOwner[owner] {
			if p.node == name && p.isLive() {
				hasPod = true
			}
		}

		if !hasPod {
			return true
		}
	}
	return false
}

// isInPlace reports whether a pod still exists, and has not begun to terminate.
func (o *observation) isInPlace(id podID) bool {
	p := o.pods[id]
	return p != nil && p.isLive()
}

// namesake returns the pod that has taken an evicted pod's name; nil if there is none.
func (o *observation) namesake(owner Ref, evicted podID) *observedPod {
	for _, p := range o.byOwner[owner] {
		if p.Name == evicted.Name && p.UID != evicted.UID && p.isLive() {
			return p
		}
	}
	return nil
}
