package traffic

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

const (
	// Registration is how long a load balancer that cannot be asked is given to use a new target. AWS users report 90 to 300 s for a
	// Network Load Balancer.
	Registration = 5 * time.Minute
	// HealthCheck is how long it is given to notice that a node has got a ready pod: three checks, 30 s apart.
	HealthCheck = 90 * time.Second
	// podStart is how long a pod that is not ready counts as starting.
	podStart = 5 * time.Minute
)

// A view is the latest observation, with what the guard has allowed since. Its methods do no I/O.
type view struct {
	now time.Time
	// unsettled is the last time at which a node may have returned to its load balancers; zero if none has.
	unsettled time.Time

	workers           []*Worker
	workerByNode      map[string]*Worker
	podsByNamespace   map[string][]*Pod
	podsWithHostPorts []*Pod
	services          []service

	// leftGroup and leftServices have the IDs of the workers that may leave those load balancers.
	leftGroup, leftServices map[string]bool
	// evicted has the pods that may be evicted.
	evicted map[types.UID]bool
	// appeared has the time at which each worker was first observed, by ID.
	appeared map[string]time.Time
	// selective has [balancer.isSelective], which outlasts the old targets.
	selective map[string]bool
}

// isLasting reports whether a pod is ready, and not about to stop.
func (v *view) isLasting(p *Pod) bool { return p.ready && !p.terminating && !v.evicted[p.uid] }

// isMember reports whether a load balancer has a worker, or is going to get it.
func (v *view) isMember(b balancer, w *Worker) bool {
	if b.service == nil {
		return w.BalancedGroup == b.group && !v.leftGroup[w.ID]
	}
	return !w.Excluded && !v.leftServices[w.ID]
}

// mayServe reports whether a worker may be getting traffic, through a pod if the load balancer needs one.
func (v *view) mayServe(b balancer, w *Worker, p *Pod) bool {
	if w == nil || !w.Ready {
		return false
	}
	if p != nil && !v.isLasting(p) {
		return false
	}

	// The label of a node is nothing to a load balancer that sends to pods, but a DaemonSet's pod ends with its node.
	if p != nil && b.toPods {
		return (p.movable || !v.leftServices[w.ID]) && (b.health == nil || b.health[p.ip] == cloud.TargetHealthy)
	}
	return v.isMember(b, w) && (b.health == nil || b.health[w.ID] == cloud.TargetHealthy)
}

// serves reports whether a worker gets traffic, and can be relied on to keep getting it.
func (v *view) serves(b balancer, w *Worker, p *Pod) bool {
	switch {
	case !v.mayServe(b, w, p), w.Interrupted:
		return false
	case b.service == nil && w.Detached && w.Outdated: // an earlier process may just have deregistered it
		return false
	case b.health != nil:
		return true
	case p != nil && b.toPods:
		return v.now.Sub(p.readySince) >= Registration
	case p != nil && v.now.Sub(p.readySince) < HealthCheck:
		return false
	}
	return !v.isRegistering(b, w)
}

// isRegistering reports whether a load balancer has yet to begin the health checks of a worker.
func (v *view) isRegistering(b balancer, w *Worker) bool {
	isRecent := w.Node == "" || v.now.Sub(w.Joined) < Registration || v.now.Sub(v.unsettled) < Registration

	state, isTarget := b.health[w.ID]
	if !isTarget {
		return isRecent
	}
	return state == cloud.TargetInitial
}

// isServedWithout reports whether a load balancer uses a target apart from a worker, or apart from one pod if that is given.
func (v *view) isServedWithout(b balancer, w *Worker, pod *Pod) bool {
	if !b.needsPods {
		return slices.ContainsFunc(v.workers, func(other *Worker) bool { return other != w && v.serves(b, other, nil) })
	}

	for _, p := range b.pods {
		remains := pod == nil && p.node != w.Node || pod != nil && p.uid != pod.uid
		if remains && v.serves(b, v.workerByNode[p.node], p) {
			return true
		}
	}

	return false
}

// keepsWorker reports whether a worker has to stay in a load balancer. drained is true once its pods have been evicted, and since is when
// the wait began.
func (v *view) keepsWorker(b balancer, w *Worker, drained bool, since time.Time) bool {
	hasPodToMove, mayServe := false, !b.needsPods && v.mayServe(b, w, nil)
	for _, p := range b.pods {
		if p.node == w.Node && !p.terminating {
			hasPodToMove = hasPodToMove || p.movable && !drained
			mayServe = mayServe || !p.movable && v.mayServe(b, w, p)
		}
	}

	switch {
	case hasPodToMove && !b.toPods:
		// Even a pod that gets no traffic yet may be the successor that another node waits for.
		return v.isMember(b, w)
	case !mayServe:
		return false
	case !v.isServedWithout(b, w, nil):
		return v.expectsWorker(b, w)
	}
	return v.awaitsNewWorker(b, w, since)
}

// expectsWorker reports whether a load balancer is going to get a worker that can take the place of w.
func (v *view) expectsWorker(b balancer, w *Worker) bool {
	if w.Surged {
		return true
	}

	for _, other := range v.workers {
		if other == w || !v.isMember(b, other) {
			continue
		}

		isSuccessor := !other.Outdated && other.Group == w.Group
		if isSuccessor || v.isRegistering(b, other) && (other.Ready || !other.Outdated) {
			return true
		}
	}

	return false
}

// keepsPod reports whether the eviction of a pod has to wait for a load balancer. since is when the wait began.
func (v *view) keepsPod(b balancer, pod *Pod, since time.Time) bool {
	w := v.workerByNode[pod.node]
	isBehind := slices.ContainsFunc(b.pods, func(p *Pod) bool { return p.uid == pod.uid })
	if !isBehind || !v.mayServe(b, w, pod) {
		return false
	}
	if v.isServedWithout(b, w, pod) {
		return v.awaitsNewPod(b, pod, since)
	}

	for _, p := range b.pods {
		if p.uid != pod.uid && v.leadsToTarget(b, p, w) {
			return true
		}
	}

	// Its successor starts only after the eviction. That gap need not last until the successor's node is registered too.
	for _, other := range v.workers {
		isCandidate := !other.Outdated && other.Ready && !other.Joined.After(since)
		if isCandidate && !b.toPods && v.isMember(b, other) && v.isRegistering(b, other) {
			return true
		}
	}

	return false
}

// leadsToTarget reports whether a load balancer is going to use a pod, or that pod's successor, without the termination of drained.
func (v *view) leadsToTarget(b balancer, p *Pod, drained *Worker) bool {
	w := v.workerByNode[p.node]
	isStarting := v.now.Sub(p.created) < podStart

	switch {
	case v.evicted[p.uid]:
		return true
	case p.terminating:
		return w != nil && w.Draining && p.movable
	case p.node == "":
		isBooting := func(other *Worker) bool { return !other.Outdated && !other.Ready }
		return isStarting && (drained.Surged || slices.ContainsFunc(v.workers, isBooting))
	case w == nil || !b.toPods && !v.isMember(b, w):
		return false
	case !p.ready:
		return isStarting
	}
	return !w.Outdated || v.isRegistering(b, w) || v.now.Sub(p.readySince) < Registration
}
