package workload

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// A pod that loses the label with its template's hash no longer belongs to its ReplicaSet, which creates another. The pod keeps running, and its
// Services and its budget still select it. That changes no Deployment, so it does not fight an autoscaler or GitOps.

func (d *decider) noteCannotSurge(permission string) {
	d.note("Muster evicts the pods of Deployments before their successors start, because the kubeconfig's user may not " + permission)
}

// mostReleases bounds the requests of one decision, since the next observation waits for them.
const mostReleases = 300

// surge releases a pod if its Deployment's surge has room for one more.
func (d *decider) surge(t *turn, m *move, p *observedPod, deployment nextpod.Owner) {
	// A critical pod that is pending fails the validation, for which the drain waits.
	if !d.asked[p.podID] && (m.AfterCordon || p.critical) {
		d.pause(t.entry, m, "its node has yet to be cordoned")
		return
	}
	if t.surging >= deployment.Strategy.MaxSurge || t.isTroubled || len(d.out.releases) >= mostReleases {
		d.pause(t.entry, m, "pod "+p.Name+" waits for its turn")
		return
	}

	t.surging++
	if p.spread != nil {
		t.entry.SpreadSurges++
	}
	d.sendOut(t, m, p, maySurge)
	d.judgeSurge(t.entry, m)
}

// judgeSurge reports on a pod that is to be released, or has been, and gives the surge up if only that pod is in its successor's way.
func (d *decider) judgeSurge(e *entry, m *move) {
	p, s := d.seen.pods[m.Pod], d.seen.pods[m.Successor]

	// The garbage collector would delete a pod whose new owner has been deleted and created again since it was read.
	maxAge := settled
	if !p.isReleased() {
		maxAge = current
	}
	deployment, known := d.ownerFact(e.Workload, maxAge)

	switch {
	case !known:
		d.hold(e, m, unanswered(deployment))

	case !p.isReleased() && !d.mayLeave(m.Node):
		d.pause(e, m, "pod "+p.Name+" waits for your checks of node "+m.Node)

	case !p.isReleased():
		d.release(e, m, p, deployment.owner)

	case s == nil:
		h := d.whyUncreated(e, m)
		if owner, _ := d.ownerFact(m.Owner, current); nextpod.IsFullQuota(owner.owner.Refusal) {
			d.giveUpSurge(m)
			return
		}
		d.hold(e, m, d.unlessRejected(e, m, h))

	case s.trouble.kind == unschedulable:
		d.awaitRoom(e, m, p, s)

	case s.node == m.Node && !d.draining[m.Node] && !d.seen.nodes[m.Node].draining:
		d.giveUpSurge(m)

	case e.isBackOnOldNode(s) && d.stopFirst(e, m, false):

	default:
		d.awaitSuccessor(e, m, s, deployment.owner)
	}
}

// release takes a pod out of its ReplicaSet, unless that has been refused.
func (d *decider) release(e *entry, m *move, p *observedPod, deployment nextpod.Owner) {
	err := d.seen.failures[p.key()]
	if nextpod.IsDenied(err) {
		d.noteCannotSurge("patch pods")
	} else if nextpod.IsRefusal(err) {
		d.note("Muster evicts the pods of " + e.Workload.String() + " before their successors start, because it cannot relabel them: " + quote("", err.Error()))
	}
	if nextpod.IsRefusal(err) || !deployment.IsRead() || deployment.Gone {
		m.NoSurge = true
		m.apply(mustBeDecidedAgain, d.now)
		return
	}

	owner := metav1.OwnerReference{APIVersion: deployment.APIVersion, Kind: deployment.Kind, Name: deployment.Name, UID: deployment.UID}
	d.out.releases = append(d.out.releases, release{&p.Pod, owner})

	h := wait{reason: "a new pod is about to start beside pod " + p.Name}
	if err != nil {
		h.reason = "Muster cannot relabel pod " + p.Name + ": " + quote("", err.Error())
	}
	d.hold(e, m, h)
}

// giveUpSurge puts a pod back into its ReplicaSet. It is then tried and evicted, unless its node has yet to be cordoned.
func (d *decider) giveUpSurge(m *move) {
	m.AfterCordon, m.NoSurge = true, d.asked[m.Pod] && !m.IsPilot
	m.apply(mustStayInReplicaSet, d.now)
}

// roomGrace is how long a successor may wait for room on a new node. A fresh node has taints for a moment, and the scheduler backs off for
// up to 10 s.
const roomGrace = 20 * time.Second

// awaitRoom waits briefly for a successor that fits on no node. Its predecessor p may hold the only room, the host port or the place that its
// anti-affinity allows. If something else is wrong, the trial finds that.
func (d *decider) awaitRoom(e *entry, m *move, p, s *observedPod) {
	if d.seen.awaitsRoom(m.Node) && !d.seen.stopping {
		d.hold(e, m, d.seen.lackOfRoom(m.Node))
		return
	}

	// An eviction would free room only on a cordoned node, and no termination will bring another node. A workload that has never had room
	// for all its pods does not need that room.
	n, t := d.seen.nodes[m.Node], s.trouble
	lacksOnlyRoom := t.byRoom && !t.bySpread && !t.byAntiAffinity
	bringsRoom := func(drained string) bool { return d.seen.nodes[drained].isReplacedLater() }
	freesNoRoom := n.draining && !p.toleratesCordon && !slices.ContainsFunc(d.seen.drained, bringsRoom)
	if lacksOnlyRoom && freesNoRoom && e.Capacity == 0 {
		d.hold(e, m, wait{reason: "its new pod " + t.text, trouble: t, pod: s, causedElsewhere: d.seen.booting})
		return
	}

	if n.isReplacedLater() || d.now.Sub(s.firstSeen) >= roomGrace {
		d.giveUpSurge(m)
		return
	}

	d.hold(e, m, wait{reason: "its new pod " + t.text, pod: s})
}

// awaitSuccessor waits for a successor that has a node.
func (d *decider) awaitSuccessor(e *entry, m *move, s *observedPod, deployment nextpod.Owner) {
	h := d.unlessRejected(e, m, d.whyNotUp(e, s, "its new pod"))

	// The kubelet reports an object that is missing like one that is late. The API server knows at once.
	if h.trouble.kind == refused && h.trouble.patience == mediumPatience {
		tried, known := d.admissionFact(m.Owner, m.Pod.Name, recent)
		if known && tried.admission.Refusal != "" && !tried.admission.Temporary {
			h.trouble.patience = briefPatience
		}
	}

	runsUnready := !s.ready && s.hasRunFor(0, d.now)
	h.causedElsewhere = h.causedElsewhere || runsUnready && d.othersAreReturning(e)
	if runsUnready && !h.causedElsewhere && d.mayWaitForLock(e, m, s) && d.stopFirst(e, m, true) {
		return
	}

	if needed := max(deployment.Wanted-d.count(e).ready, 0) + 1; runsUnready && deployment.Strategy.MaxUnavailable < needed {
		h.advice, h.command = adviseOnLock(e.Workload, needed)
	}
	d.hold(e, m, h)
}

// adviseOnLock says how a workload whose successor never becomes ready could allow its old pod to go first.
func adviseOnLock(workload health.Ref, unavailable int) (advice string, command []string) {
	advice = fmt.Sprintf("If the new pod waits for a lock that the old pod holds, let the %s's strategy have %s. If it is only slow, pass a longer --drain-timeout.",
		workload.Kind, humanize.Count(unavailable, "unavailable pod"))

	if workload.Is("Deployment") {
		patch := fmt.Sprintf(`{"spec":{"strategy":{"rollingUpdate":{"maxUnavailable":%d}}}}`, unavailable)
		command = []string{"patch", "deployment", workload.Name, "--namespace", workload.Namespace, "--patch", patch}
	}

	return advice, command
}

// mayWaitForLock reports whether a successor that runs without being ready may be waiting for a lock that its predecessor holds. That is a
// guess, so it only takes the place of a trial.
func (d *decider) mayWaitForLock(e *entry, m *move, s *observedPod) bool {
	if e.hasMove(state.isAway) {
		return false
	}
	if e.HasStandbys {
		return s.hasRunFor(s.minReady(d.rules), d.now)
	}

	// A pod that is up on a new node shows that no lock is needed.
	patience := ordinaryStart + s.startup
	hasWaited := s.hasRunFor(patience, d.now) && !m.Since.IsZero() && d.now.Sub(m.Since) >= patience

	return hasWaited && !d.seen.proven[m.Owner]
}

// stopFirst allows the eviction of a released pod whose successor is not up on a new node, and reports whether [MayStop] has agreed.
func (d *decider) stopFirst(e *entry, m *move, isTried bool) bool {
	p, t := d.seen.pods[m.Pod], d.newTurn(e)
	j := d.judgePod(p, 0)

	c := d.caseOf(t, m, p, j)
	c.IsTried = isTried
	if _, mayStop := MayStop(c); !mayStop || !d.asked[m.Pod] || j.unknown != nil {
		return false
	}

	m.apply(mayStopFirst, d.now)
	d.takeTurn(t, m)

	return true
}

// reclaimUnlessMoving puts a released pod back into its ReplicaSet, unless its move, which may be nil, needs it released.
func (d *decider) reclaimUnlessMoving(p *observedPod, m *move) {
	if m != nil && m.State.needsSuccessor() {
		return
	}

	// The ReplicaSet then deletes a pod. It chooses one that has not started, but of two that run it might choose the old one.
	r := reclamation{pod: &p.Pod}
	if m != nil {
		s := d.seen.inPlace(m.Successor)
		isFailing := s != nil && !s.up && (s.restarts > 0 || !s.ready && !s.runningSince.IsZero())
		willFail := s != nil && p.ready && d.seen.nodes[s.node].new && d.entries[p.workload].CrashedAfter > 0
		if isFailing || willFail {
			r.successor = s.podID
		}
	}
	d.out.reclamations = append(d.out.reclamations, r)
}
