package traffic

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// This file keeps the number of a load balancer's targets. One old target stays for each new one that is on its way, so nobody has to
// remember how many there were.

// maxClockSkew is how far the cluster's clocks may be ahead of this machine's.
const maxClockSkew = time.Minute

// targetWorkers returns the workers that pass a test, such as [view.serves], themselves or with one of a load balancer's pods.
func (v *view) targetWorkers(b balancer, passes func(balancer, *Worker, *Pod) bool) map[*Worker]bool {
	found := map[*Worker]bool{}
	for _, w := range v.workers {
		if !b.needsPods && passes(b, w, nil) {
			found[w] = true
		}
	}
	for _, p := range b.pods {
		if w := v.workerByNode[p.node]; w != nil && passes(b, w, p) {
			found[w] = true
		}
	}

	return found
}

// awaitsNewWorker reports whether each target that is leaving the group of w has a successor that the load balancer has yet to use.
// since is when the wait began. Much later workers do not count, since an autoscaler may keep adding them.
func (v *view) awaitsNewWorker(b balancer, w *Worker, since time.Time) bool {
	mayServe, serves := v.targetWorkers(b, v.mayServe), v.targetWorkers(b, v.serves)

	leaving, coming := 0, 0
	for _, other := range v.workers {
		isInTime := v.appeared[other.ID].Before(since.Add(Registration))
		switch {
		case other.Group != w.Group:
		case other == w, other.Outdated && other.Draining && mayServe[other]:
			leaving++
		case !other.Outdated && !serves[other] && isInTime && v.isWorkerOnItsWay(b, other):
			coming++
		}
	}

	return leaving <= coming
}

// isWorkerOnItsWay reports whether a load balancer should begin to use an up-to-date worker.
func (v *view) isWorkerOnItsWay(b balancer, w *Worker) bool {
	if !b.toPods && !v.isMember(b, w) {
		return false
	}
	if w.Node == "" || v.now.Sub(w.Joined) < Registration || v.isRegistering(b, w) {
		return true
	}

	hasPod := slices.ContainsFunc(b.pods, func(p *Pod) bool { return p.node == w.Node && !p.movable })
	return w.Ready && !b.isSelective && (hasPod || !b.needsPods)
}

// awaitsNewPod reports whether the eviction of a pod would remove a target while that of a ready pod is not in use yet. since is when the
// wait began. The pod's own successor was ready by then, unless it needs the eviction.
func (v *view) awaitsNewPod(b balancer, pod *Pod, since time.Time) bool {
	serves := v.targetWorkers(b, v.serves)

	isAwaited := false
	for _, p := range b.pods {
		w := v.workerByNode[p.node]
		if p.uid == pod.uid || w == nil || !w.Ready || !v.isLasting(p) {
			continue
		}

		isUsed := serves[w]
		if b.toPods {
			isUsed = v.serves(b, w, p)
		} else if p.node == pod.node {
			return false // the node remains a target
		}

		isInTime := p.readySince.Before(since.Add(maxClockSkew))
		isAwaited = isAwaited || !isUsed && isInTime && v.isPodOnItsWay(b, w, p)
	}

	return isAwaited
}

// isPodOnItsWay reports whether a load balancer should begin to use a ready pod.
func (v *view) isPodOnItsWay(b balancer, w *Worker, p *Pod) bool {
	state, isTarget := b.health[b.targetOf(w, p)]
	isRecent := v.now.Sub(p.readySince) < Registration

	switch {
	case w.Interrupted, !b.toPods && !v.isMember(b, w):
		return false
	case state == cloud.TargetInitial:
		return true
	case w.Outdated:
		return isRecent && state != cloud.TargetHealthy
	case b.toPods && !isTarget: // it may lack the port of this target group
		return isRecent
	}
	return isRecent || !b.isSelective
}

// hasFailingOldTarget reports whether an outdated worker, or a pod on one, fails the health check although it has long been ready.
func (v *view) hasFailingOldTarget(b balancer) bool {
	fails := func(b balancer, w *Worker, p *Pod) bool {
		isSettled := p == nil || v.isLasting(p) && v.now.Sub(p.readySince) >= Registration
		return w.Outdated && w.Ready && isSettled && b.health[b.targetOf(w, p)] == cloud.TargetUnhealthy
	}

	return len(v.targetWorkers(b, fails)) > 0
}
