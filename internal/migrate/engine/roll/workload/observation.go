package workload

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// afterRestart is how long a pod that has restarted must be ready. Without a readiness probe, a pod in a crash loop is Ready between
// its crashes.
const afterRestart = time.Minute

// backOffReset is how long a container has to run until the kubelet forgets its crashes.
const backOffReset = 10 * time.Minute

// An observation is all that [decide] knows of the cluster: one snapshot with its pods, the drains, and the answers to earlier reads.
type observation struct {
	// now is when the pods were listed.
	now time.Time
	// isFirst is true for the first observation of a process.
	isFirst bool
	nodes   map[string]node
	// drained has the old nodes that the roll has cordoned.
	drained []string
	// booting is true while a node is on its way, and lastBooting is the time of the last earlier observation in which one was.
	booting          bool
	lastBooting      time.Time
	hasDetachedNodes bool
	// hasOldWorkers is true while an old worker is left that may take pods back, cordoned or not.
	hasOldWorkers bool
	// losses has the workers that end without the roll, by node, and recovering the pools that have yet to replace one.
	losses     map[string]loss
	recovering map[string]bool

	pods map[podID]*observedPod
	// byWorkload has the watched pods, and workloads its keys in the order of the list.
	byWorkload          map[health.Ref][]*observedPod
	workloads           []health.Ref
	byNode, byNamespace map[string][]*observedPod
	// trials has the trial pods, by namespace and name.
	trials map[string]*observedPod
	// proven has the owners of which a pod is up on a new node.
	proven map[health.Ref]bool

	// drains are in the order in which they began. next has the nodes whose replacement works, and whose drain is about to begin.
	drains []drainRequest
	next   []string
	// verdicts are those of [NodeChecks]; nil if there are no checks.
	verdicts map[string]bool
	// soak is how long workloads soak; 0 if they do not. mayPilot is true while pods may move before their drains.
	soak     time.Duration
	mayPilot bool
	// stopping is true once the roll has ended early.
	stopping bool
	facts    map[read]fact
	// failures has the errors of the latest changes, by the namespace and name of their pod.
	failures map[string]error
}

// A drainRequest has the pods that the drain of a node wants to evict, as of the time listed.
type drainRequest struct {
	node   string
	pods   []podID
	listed time.Time
	// hasNoOtherNode is true if only the node's replacement can run them.
	hasNoOtherNode bool
}

// node is the Node of an instance that the roll knows.
type node struct {
	// pool is its instance group. The control plane is one pool, since each of its groups has a single node.
	pool string
	// old nodes are replaced by this roll, and new ones stay. Some are neither, such as the control plane while workers are replaced.
	old, new bool
	healthy  bool
	// mayTakePodsBack is true for an old node that works. One outside its group only has to run: it may be unready for a moment, and holds
	// up no replacement.
	mayTakePodsBack bool
	// cordoned is true whoever has cordoned it, and draining if the roll has.
	cordoned, draining bool
	// tainted is true if the scheduler avoids it, as a node that is to be replaced.
	tainted bool
	// detached is true if its replacement is launched before its termination.
	detached bool
	// leavesWithAll is true if its group is going to launch all successors at once, unless the cloud refuses that.
	leavesWithAll bool
	// hasSpare is true if a working node waits outside its group to take an old node's place, as an original worker does in a rollback.
	hasSpare bool
	// interrupted is true if it is about to end without the roll.
	interrupted bool
}

// controlPlane is the pool of the control-plane nodes. No instance group can have that name.
const controlPlane = "(control plane)"

// isReplacedLater reports whether the node's replacement is launched only after its termination.
func (n node) isReplacedLater() bool { return n.old && !n.detached && !n.hasSpare }

type observedPod struct {
	Pod
	// firstSeen and readySince are by this machine's clock. readySince is zero if the pod is not ready.
	firstSeen, readySince time.Time
	// up is true if it has been ready for long enough to be counted on.
	up bool
}

// newObservation indexes a snapshot. previous is nil for the first.
func newObservation(c Rules, s roll.Snapshot, pods []Pod, previous *observation) *observation {
	o := &observation{
		now: s.Time, isFirst: previous == nil, byNamespace: map[string][]*observedPod{},
		nodes: map[string]node{}, pods: make(map[podID]*observedPod, len(pods)),
		byWorkload: map[health.Ref][]*observedPod{}, byNode: map[string][]*observedPod{},
		trials: map[string]*observedPod{}, proven: map[health.Ref]bool{},
	}
	for _, g := range s.Groups {
		o.addNodes(c, g)
		o.addNextNodes(g)
	}
	o.findLosses(c, s, previous)

	if previous != nil {
		o.lastBooting = previous.lastBooting
		if previous.booting {
			o.lastBooting = previous.now
		}
	}

	for _, summary := range pods {
		p := &observedPod{Pod: summary}
		o.setTimes(p, previous)
		p.up = p.ready && o.now.Sub(p.readySince) >= p.minReady(c) && !o.isLost(p.node)

		hasRecovered := p.up || !p.runningSince.IsZero() && o.now.Sub(p.runningSince) >= backOffReset
		if p.trouble.kind == crashing && hasRecovered {
			p.trouble = trouble{}
		}

		o.pods[p.podID] = p
		o.byNode[p.node] = append(o.byNode[p.node], p)
		o.byNamespace[p.Namespace] = append(o.byNamespace[p.Namespace], p)
		if p.isTrial {
			o.trials[p.key()] = p
		}
		if p.unwatched {
			continue
		}

		if o.byWorkload[p.workload] == nil {
			o.workloads = append(o.workloads, p.workload)
		}
		o.byWorkload[p.workload] = append(o.byWorkload[p.workload], p)
		if p.up && o.nodes[p.node].new {
			o.proven[p.owner] = true
		}
	}

	return o
}

func (o *observation) addNodes(c Rules, g roll.Group) {
	pool := g.Name
	if g.ControlPlane {
		pool = controlPlane
	}
	staysForNow := g.ControlPlane && !c.ControlPlane
	o.booting = o.booting || g.MissingCount() > 0

	isSpare := func(i roll.Instance) bool { return !i.Outdated && i.Detached && i.Node != nil && i.Node.Problem == "" }
	hasSpare := slices.ContainsFunc(g.Instances, isSpare)

	for _, i := range g.Instances {
		healthy := i.Node != nil && i.Node.Problem == ""
		isRecent := i.Launched.IsZero() || o.now.Sub(i.Launched) < c.JoinTimeout
		mayJoin := isRecent && !i.Outdated && !i.Warm && !i.Stopped
		if mayJoin && !healthy {
			o.booting = true
		}

		mayRecover := i.Detached && i.Node != nil && !i.Stopped && !i.Node.Interrupted
		mayTakePodsBack := i.Outdated && (healthy || mayRecover)

		o.hasOldWorkers = o.hasOldWorkers || mayTakePodsBack && !g.ControlPlane
		o.hasDetachedNodes = o.hasDetachedNodes || i.Outdated && i.Detached
		if i.Node != nil && i.Outdated && i.Node.Draining {
			o.drained = append(o.drained, i.Node.Name)
		}
		if i.Node != nil {
			o.nodes[i.Node.Name] = node{
				pool: pool, old: i.Outdated, new: !i.Outdated && !staysForNow, healthy: healthy, tainted: i.Node.Tainted,
				mayTakePodsBack: mayTakePodsBack,
				leavesWithAll:   g.Budget.Together && (g.Room == 0 || g.Room >= g.Desired),
				cordoned:        i.Node.Cordoned, draining: i.Node.Draining, detached: i.Detached, hasSpare: hasSpare, interrupted: i.Node.Interrupted,
			}
		}
	}
}

// addNextNodes finds the detached nodes that a group can do without already. The roll drains them in the same order, once their
// replacements have been healthy for a while, and their load balancers have let them go. Their pods' successors can start meanwhile.
// A group without a limit has none, since all its drains begin together.
func (o *observation) addNextNodes(g roll.Group) {
	if g.Budget.Together {
		return
	}

	spare := -g.Desired
	var detached []string
	for _, i := range g.Instances {
		if i.Node == nil || i.Node.Problem != "" || i.Node.Cordoned || i.Node.Interrupted {
			continue
		}

		spare++
		if i.Outdated && i.Detached {
			detached = append(detached, i.Node.Name)
		}
	}

	o.next = append(o.next, detached[:max(0, min(spare, len(detached)))]...)
}

// setTimes says since when a pod has been seen, and been ready. It trusts the node's clock only between two observations.
func (o *observation) setTimes(p *observedPod, previous *observation) {
	var before *observedPod
	var earliest time.Time
	if previous != nil {
		before, earliest = previous.pods[p.podID], previous.now
	}

	p.firstSeen = o.now
	if before != nil {
		p.firstSeen, p.trouble = before.firstSeen, p.trouble.following(before.trouble)
	}

	reported := p.readyChanged.Add(time.Second) // the API has whole seconds
	switch {
	case !p.ready:
		p.readySince = time.Time{}
	case before != nil && before.ready && before.restarts == p.restarts && before.readyChanged.Equal(p.readyChanged):
		p.readySince = before.readySince
	case reported.After(o.now):
		p.readySince = o.now
	case reported.Before(earliest):
		p.readySince = earliest
	default:
		p.readySince = reported
	}
}

// minReady returns how long a pod must be ready until it counts as up.
func (p *Pod) minReady(c Rules) time.Duration {
	switch {
	case p.runsOnce:
		return 0
	case p.restarts > 0:
		return max(c.MinReady, afterRestart)
	}
	return c.MinReady
}

// inPlace returns a pod unless it is gone, has finished, or has begun to terminate.
func (o *observation) inPlace(id podID) *observedPod {
	p := o.pods[id]
	if p == nil || !p.live {
		return nil
	}

	return p
}
