package workload

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Rules are what the decisions depend on, apart from the cluster.
type Rules struct {
	// Ignores reports whether the operator has said to go on without a pod of a workload. Required.
	Ignores func(workload health.Ref, pod string) bool
	// AcceptsLoss reports whether the operator has accepted a finding about something that a termination destroys. Default: none is accepted.
	AcceptsLoss func(findingID, subject string) bool
	// ControlPlane is true if the roll replaces the control plane, Canary if only one worker of each group, and Rollback if it belongs to a
	// rollback.
	ControlPlane, Canary, Rollback bool
	// MinReady is how long a successor must be ready. With 0, one that crashes soon after its start may pass.
	MinReady time.Duration
	// Timeout is how long a successor may take, beyond what its probes allow for, unless the cluster gives a lasting reason. A Job gets as
	// long to finish. Required.
	Timeout time.Duration
	// JoinTimeout is how long after its launch an instance may still become a node. Required.
	JoinTimeout time.Duration
}

// A decision is what follows from one observation.
type decision struct {
	// reads are the facts that are lacking. If there are any, the rest is only what can be decided without them.
	reads map[read]bool
	// err is that of a read without which nothing may be decided.
	err error

	ledger *ledger
	// evictable has the pods that their drains may evict, with the reasons. Only [decider.letGo] adds one.
	evictable map[podID]Reason
	// heldUp has the nodes whose drain waits for something that has a deadline of its own.
	heldUp   map[string]bool
	absences []roll.Absence
	// unchecked has the nodes whose pods wait for a verdict of the [NodeChecks].
	unchecked map[string]bool
	// soak is what the roll is told of it, and resting has the nodes whose drain waits for nothing else.
	soak    roll.Soak
	resting map[string]bool

	releases     []release
	reclamations []reclamation
	newTrials    []*corev1.Pod
	// deletions are the trial pods that are not needed, and the released pods whose node is gone.
	deletions []podID
	// evictions are the evictable pods that no drain evicts, and crashing are the successors to put back on old nodes.
	evictions []podID
	crashing  []*observedPod

	// hasLateCrash is true if the roll has to stop for a pod that keeps crashing a while after its start.
	hasLateCrash bool

	givenUp []roll.Failure
	// notes are for the operator, who sees each only once.
	notes []string
}

// A release takes a pod out of its ReplicaSet, and makes its workload its owner.
type release struct {
	pod   *Pod
	owner metav1.OwnerReference
}

// A reclamation undoes a release. successor is deleted first, unless it is zero.
type reclamation struct {
	pod       *Pod
	successor podID
}

// decider has one decision while it is being made.
type decider struct {
	rules Rules
	seen  *observation
	// now is the time of the observation.
	now time.Time
	// ledger is the next ledger, which out has too.
	ledger *ledger
	out    decision

	entries map[health.Ref]*entry
	// asked has the pods that the drains want to evict, and draining the nodes of those drains.
	asked    map[podID]bool
	draining map[string]bool
	// hasNoOtherNode has those of the asked pods whose successors cannot start before their node is gone.
	hasNoOtherNode map[podID]bool
	// unaskedLoss has the nodes with something that must not be destroyed.
	unaskedLoss map[string]bool
	namespaces  map[string]*namespaceTurn
	// waitsAsAWhole has the nodes that evict nothing yet; see [decider.needsAnothersTurn].
	waitsAsAWhole map[string]bool
	// returning has the workloads whose evicted pods are starting again, and down has those of them that have no ready pod.
	returning, down map[health.Ref]bool
	// waits has what each workload waits for.
	waits map[health.Ref][]judgedWait
	// mustEnd has the nodes whose evicted pods wait for their termination, which no soak may delay.
	mustEnd map[string]bool
	// awaitsCrashVerdict is true while a pod keeps crashing, perhaps only because others are missing, and cannot be put back.
	awaitsCrashVerdict bool
	// watchesLateCrash is true while a pod has to outlast the time after which it has crashed.
	watchesLateCrash bool
	// counts caches [decider.count], and runningTrials counts the trials that may be pulling images.
	counts        map[*entry]*podCount
	runningTrials int
	// trialNodes caches [decider.newNodesForTrials].
	trialNodes []string
}

// decide returns what to do about an observation. It is a pure function, and leaves l as it is.
func decide(rules Rules, l *ledger, o *observation) decision {
	d := newDecider(rules, l, o)
	if o.isFirst {
		d.ledger.restartClocks()
	}

	for _, workload := range o.workloads {
		d.noteWorkload(workload)
		d.noteKinds(workload)
	}
	for _, e := range d.ledger.Entries {
		d.followSoak(e)
		d.follow(e)
		d.noteMembers(e)
		d.noteUnmovedArrivals(e)
		d.endSoak(e)
	}

	if !o.stopping {
		d.surveySoaks()
		d.choosePilots()
		d.findUnaskedLosses()
	}
	d.findPodsDown()

	// A successor may fail only because another workload is missing, so all are followed before any is judged.
	d.findReturning()
	for _, e := range d.ledger.Entries {
		d.judgeMoves(e)
	}
	d.judgeDaemonSets()

	if !o.stopping {
		d.takeTurns()
		d.evictPilots()
		d.repairSpreads()
		d.tryCronJobs()
	}

	d.listAbsences()
	d.findRestingDrains()
	d.findRefilledNodes()
	d.evictPodsWithoutMoves()
	d.listLeftovers()
	d.ledger.Entries = slices.DeleteFunc(d.ledger.Entries, func(e *entry) bool { return e.Ready == 0 && len(e.Moves) == 0 })

	return d.out
}

func newDecider(rules Rules, l *ledger, o *observation) *decider {
	next := l.clone()
	d := &decider{
		rules: rules, seen: o, now: o.now, ledger: next,
		out:     decision{ledger: next, reads: map[read]bool{}, evictable: map[podID]Reason{}, heldUp: map[string]bool{}, unchecked: map[string]bool{}},
		entries: map[health.Ref]*entry{}, asked: map[podID]bool{}, draining: map[string]bool{}, waitsAsAWhole: map[string]bool{},
		hasNoOtherNode: map[podID]bool{}, unaskedLoss: map[string]bool{}, namespaces: map[string]*namespaceTurn{},
		returning: map[health.Ref]bool{}, down: map[health.Ref]bool{}, waits: map[health.Ref][]judgedWait{}, counts: map[*entry]*podCount{},
		mustEnd: map[string]bool{},
	}

	for _, e := range d.ledger.Entries {
		d.entries[e.Workload] = e
	}
	for _, drain := range o.drains {
		d.draining[drain.node] = true
		for _, id := range drain.pods {
			d.asked[id], d.hasNoOtherNode[id] = true, drain.hasNoOtherNode
		}
	}

	return d
}

// entryOf returns the entry of a workload, and opens one if there is none.
func (d *decider) entryOf(workload health.Ref) *entry {
	if d.entries[workload] == nil {
		d.entries[workload] = &entry{Workload: workload}
		d.ledger.Entries = append(d.ledger.Entries, d.entries[workload])
	}

	return d.entries[workload]
}

// noteWorkload remembers how a workload is while Muster leaves it alone.
func (d *decider) noteWorkload(workload health.Ref) {
	up, placed, unready, unplaced := 0, 0, 0, 0
	lacksCapacity := false
	ownersOfReady := map[health.Ref]bool{}
	for _, p := range d.seen.byWorkload[workload] {
		switch {
		case !p.live || p.runsOnce || !p.hasOwner():
			continue
		case p.up:
			up++
			ownersOfReady[p.owner] = true
		case p.trouble.kind == unschedulable:
			unplaced++
			lacksCapacity = lacksCapacity || d.now.Sub(p.created) >= autoscalerTime
		default:
			unready++
		}

		if p.up || d.isStarting(p) {
			placed++
		}
	}
	if up == 0 {
		return
	}

	e := d.entryOf(workload)
	if e.Ready == 0 {
		e.Ready = up
	}
	if e.hasMove(state.needsSuccessor) {
		return
	}

	// While a node is detached, the cluster has more room than it will keep.
	if lacksCapacity {
		e.Capacity = placed
	} else if unplaced == 0 && !d.seen.hasDetachedNodes {
		e.Capacity = 0
	}

	// Only a workload with exactly one ready pod can have a leader.
	e.HasStandbys = e.HasStandbys && unready+unplaced > 0 && up == 1
	for _, p := range d.seen.byWorkload[workload] {
		mayFailOnNewNode := d.seen.nodes[p.node].new && !p.created.Before(d.ledger.Began)
		if up == 1 && ownersOfReady[p.owner] && d.standsBy(p) && !mayFailOnNewNode {
			e.HasStandbys = true
		}
	}
}

const (
	// ordinaryStart is how long a pod may run without being ready, beyond what its probes allow for, and still count as starting.
	ordinaryStart = 2 * time.Minute
	// longestStart is the same from the pod's creation on, so it includes the pull of its images.
	longestStart = 5 * time.Minute
	// autoscalerTime is the time in which an autoscaler would have found a node for a pod.
	autoscalerTime = 5 * time.Minute
)

// standsBy reports whether a pod has been running without being ready for longer than a start takes.
func (d *decider) standsBy(p *observedPod) bool {
	return !p.ready && !d.hasLostReadiness(p) && p.hasRunFor(ordinaryStart+p.startup, d.now)
}

// isStarting reports whether a pod is not up yet, and nothing speaks against it.
func (d *decider) isStarting(p *observedPod) bool {
	isYoung := d.now.Sub(p.created) < longestStart+p.startup
	return p.live && !p.up && p.trouble.kind == noTrouble && isYoung
}

// hasLostReadiness reports whether a pod has been ready during this run, and is not now. It still counts as working, since the cause may be that
// Muster has evicted its database. A pod that has always crashed is Ready between its crashes, and does not count.
func (d *decider) hasLostReadiness(p *observedPod) bool {
	if !p.live || p.ready || !p.wasReady || p.readyChanged.Before(d.ledger.Began) {
		return false
	}

	e := d.entries[p.workload]
	return p.restarts == 0 || e != nil && e.Ready > 0
}

// The reasons for which a run goes on without a workload.
const (
	ignoredByOperator = "--ignore-pod matches its pods"
	withoutController = "it has no controller, so nothing creates it again"
)

// letGo lets the drain of a pod evict it, if [MayStop] allows that.
func (d *decider) letGo(id podID, c Case) (Reason, bool) {
	reason, mayStop := MayStop(c)
	if mayStop && d.asked[id] {
		d.out.evictable[id] = reason
	}

	return reason, mayStop
}

// evictWithoutDrain is [decider.letGo] for a pod whose node is not being drained.
func (d *decider) evictWithoutDrain(p *observedPod, c Case) {
	if !d.mayLeave(p.node) {
		return
	}

	d.asked[p.podID] = true
	if _, mayStop := d.letGo(p.podID, c); mayStop {
		d.out.evictions = append(d.out.evictions, p.podID)
	}
}

func (d *decider) giveUp(workload health.Ref, why string) {
	d.out.givenUp = append(d.out.givenUp, roll.Failure{Subject: workload.String(), Reason: why})
}

func (d *decider) note(line string) { d.out.notes = append(d.out.notes, line) }

// listLeftovers records the temporary changes that exist or are about to be made, and undoes those that no move needs.
func (d *decider) listLeftovers() {
	left := runstate.Leftovers{NodesClosed: d.ledger.NodesClosed}
	moves, trials := map[podID]*move{}, map[string]bool{}
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			moves[m.Pod] = m
			if m.Trial != nil {
				trials[m.Trial.Pod.key()] = true
			}
		}
	}
	for _, c := range d.ledger.CronJobs {
		if c.Trial != nil {
			trials[c.Trial.Pod.key()] = true
		}
	}

	for _, r := range d.out.releases {
		left.Released = append(left.Released, r.pod.key())
	}
	for _, workload := range d.seen.workloads {
		for _, p := range d.seen.byWorkload[workload] {
			if p.isReleased() && !p.terminating {
				left.Released = append(left.Released, p.key())
				d.reclaimUnlessMoving(p, moves[p.podID])
			}
		}
	}

	for _, p := range d.out.newTrials {
		left.Trials = append(left.Trials, idOf(p).key())
	}
	for key, p := range d.seen.trials {
		if !p.terminating {
			left.Trials = append(left.Trials, key)
		}
		if !p.terminating && !trials[key] {
			d.out.deletions = append(d.out.deletions, p.podID)
		}
	}

	slices.Sort(left.Released)
	slices.Sort(left.Trials)
	d.ledger.Leftovers = left
}
