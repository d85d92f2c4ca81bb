package workload

import (
	"slices"
	"time"
)

// An account has the evictions of one owner's pods, until they are back. Its exported fields are stored.
type account struct {
	Owner    Ref `json:"owner"`
	Workload Ref `json:"workload"`
	// Level is how many of the owner's pods would be up without the evictions.
	Level int `json:"level"`
	// WorkloadLevel is the same for all owners of the workload together.
	WorkloadLevel int `json:"workloadLevel,omitempty"`
	// Evictions are in the order in which they took place, followed by those that are only allowed so far.
	Evictions []eviction `json:"evictions,omitempty"`
	// Generation is that of a custom resource at the first of them; 0 if it is not known.
	Generation int64 `json:"generation,omitempty"`
	// Canary is the first successor that was up on a new node, for as long as its crash would undo that proof.
	Canary *canary `json:"canary,omitempty"`
	// Surplus counts the pods that had no node before the roll gave them a new one. As many evicted pods may be left without a node.
	Surplus int `json:"surplus,omitempty"`

	// settled has the pods that are not the successor of a missing pod. It is nil for an account that another process has opened.
	settled map[podID]bool
	wait
}

// An eviction is a pod that was up when its eviction was allowed.
type eviction struct {
	Pod  podID  `json:"pod"`
	Node string `json:"node"`
	// Pattern is the value of --ignore-pod for the pod and its successors.
	Pattern string `json:"pattern"`
	// RunsOnce is true for a pod that may have no successor because its work is done.
	RunsOnce bool `json:"runsOnce,omitempty"`
	// Steady is true if the pod did not crash on its old node.
	Steady bool `json:"steady,omitempty"`
}

type canary struct {
	Pod      podID     `json:"pod"`
	Replaces eviction  `json:"replaces"`
	Until    time.Time `json:"until"`
}

const (
	// probation is how long a canary is watched after it was first up. An application may need a while to crash, such as one that does
	// not know its memory limit on a node with cgroup v2.
	probation = 15 * time.Minute
	// A pod is steady if it has been ready for steadyFor, and no container has ended within steadySince.
	steadyFor, steadySince = 2 * time.Minute, time.Hour
)

// allow records that a pod, which is up, is about to be evicted.
func (a *account) allow(p *observedPod, o *observation) {
	if len(a.Evictions) == 0 {
		a.Generation = 0
		a.settle(o)
	}
	isSteady := o.began.Sub(p.readySince) >= steadyFor && o.began.Sub(p.lastExit) >= steadySince
	a.Evictions = append(a.Evictions, eviction{Pod: p.podID, Node: p.node, Pattern: p.pattern, RunsOnce: p.runsOnce, Steady: isSteady})
}

func (a *account) hasAllowed(id podID) bool {
	return slices.ContainsFunc(a.Evictions, func(e eviction) bool { return e.Pod == id })
}

// settle takes the owner's pods as they are for the measure. It is called while none is missing.
func (a *account) settle(o *observation) {
	a.Level, a.settled, a.wait = o.countUp(a.Owner), map[podID]bool{}, wait{}
	a.WorkloadLevel = o.countUpInWorkload(a.Workload)
	for _, p := range o.byOwner[a.Owner] {
		a.settled[p.podID] = true
	}
}

// raiseLevel counts the settled pods that have only just become ready as up before the evictions. It is called when the first of
// those is seen. A budget lets an eviction through as soon as another pod is ready, and that pod is not its successor.
func (a *account) raiseLevel(o *observation) {
	level := len(a.missing(o))
	for _, p := range o.byOwner[a.Owner] {
		isAboutToBeUp := p.ready && p.restarts == 0
		if a.settled[p.podID] && (p.up || isAboutToBeUp) {
			level++
		}
	}

	if level > a.Level {
		a.WorkloadLevel += level - a.Level
		a.Level = level
	}
}

// missing returns the evictions that have taken place.
func (a *account) missing(o *observation) (all []eviction) {
	for _, e := range a.Evictions {
		if !o.isInPlace(e.Pod) {
			all = append(all, e)
		}
	}
	return all
}

// sortEvictions moves the evictions that have taken place before the others. A budget lets them through in any order.
func (a *account) sortEvictions(o *observation) {
	sorted := a.missing(o)
	for _, e := range a.Evictions {
		if o.isInPlace(e.Pod) {
			sorted = append(sorted, e)
		}
	}

	a.Evictions = sorted
}

// successorsDown returns the pods that may have been created for a missing one, and are not up.
func (a *account) successorsDown(o *observation) (down []*observedPod) {
	for _, p := range o.byOwner[a.Owner] {
		if p.isLive() && !p.up && !a.settled[p.podID] {
			down = append(down, p)
		}
	}
	return down
}

// balance removes the evictions whose pods are back, or are no longer wanted, and reports whether there were any. It calls uncreated,
// which may make a request, only if it has to know how many more pods the owner wants than it has.
func (a *account) balance(o *observation, uncreated func() int) (changed bool) {
	var back, anonymous []eviction
	named, leaving := 0, 0
	for _, e := range a.missing(o) {
		switch successor := o.namesake(a.Owner, e.Pod); {
		case successor == nil:
			anonymous = append(anonymous, e)
			if p := o.pods[e.Pod]; p != nil && !p.finished {
				leaving++ // its successor may be created only when it is gone
			}
		case successor.up:
			back = append(back, e)
		default:
			named++
		}
	}

	// The other pods are interchangeable, so those that were evicted first count as back first.
	down := a.successorsDown(o)
	stillMissing := min(len(anonymous), max(a.Level-o.countUp(a.Owner)-named, 0))
	if explained := max(len(down)-named, 0) + leaving; explained < stillMissing {
		stillMissing = min(stillMissing, explained+uncreated())
	}
	stillMissing -= a.writeOffSurplus(o, down, stillMissing)

	// While a successor is in trouble, it is unknown for which node's pod it stands.
	inTrouble := slices.ContainsFunc(down, func(p *observedPod) bool { return p.trouble.kind == crashing || p.trouble.kind == refused })
	if stillMissing == 0 || !inTrouble {
		back = append(back, anonymous[:len(anonymous)-stillMissing]...)
	}

	a.Evictions = slices.DeleteFunc(a.Evictions, func(e eviction) bool { return slices.Contains(back, e) })
	a.noteArrivals(o, back)
	return len(back) > 0
}

// countRolledOut returns how many missing pods a rollout is still starting under another owner. It scales the old owner down first where
// pods are not ready, and so takes away the successor of an evicted pod before the workload has another.
func (a *account) countRolledOut(o *observation) int {
	starting := 0
	for _, owner := range o.owners[a.Workload] {
		for _, p := range o.byOwner[owner] {
			if owner != a.Owner && p.isLive() && !p.up && p.trouble.kind == noTrouble {
				starting++
			}
		}
	}

	return min(starting, max(a.WorkloadLevel-o.countUpInWorkload(a.Workload), 0))
}

// writeOffSurplus returns how many of the missing pods lack a node only because a [account.Surplus] pod has taken it.
func (a *account) writeOffSurplus(o *observation, down []*observedPod, missing int) (n int) {
	if !o.proven[a.Owner] {
		return 0
	}
	for _, p := range down {
		if p.trouble.kind == unschedulable && n < missing && a.Surplus > 0 {
			if a.settled != nil {
				a.settled[p.podID] = true
			}
			a.Surplus--
			a.Level--
			n++
		}
	}
	return n
}

// noteArrivals settles the successors that are up, and puts the first one on a new node on probation.
func (a *account) noteArrivals(o *observation, back []eviction) {
	var arrived *observedPod
	onNewNodes := 0
	for _, p := range o.byOwner[a.Owner] {
		if !p.up {
			continue
		}
		if o.nodes[p.node].new {
			onNewNodes++
			if !a.settled[p.podID] {
				arrived = p
			}
		}
		if a.settled != nil {
			a.settled[p.podID] = true
		}
	}

	isCanary := arrived != nil && onNewNodes == 1 && len(back) > 0
	if isCanary && back[0].Steady && !back[0].RunsOnce {
		a.Canary = &canary{Pod: arrived.podID, Replaces: back[0], Until: o.began.Add(probation)}
	}
}

// reviewCanary counts the canary's pod as missing again if the canary has begun to crash, and reports whether it has.
func (a *account) reviewCanary(o *observation) (relapsed bool) {
	if a.Canary == nil {
		return false
	}
	p := o.pods[a.Canary.Pod]
	if p == nil || !p.isLive() || o.began.After(a.Canary.Until) {
		a.Canary = nil
		return false
	}
	if p.up || p.restarts == 0 {
		return false
	}

	if len(a.Evictions) == 0 {
		a.settle(o)
		a.Level++
	}
	delete(a.settled, p.podID)
	a.Evictions = append(a.Evictions, a.Canary.Replaces)
	a.Canary = nil
	return true
}

// isClosed reports whether there is nothing left to remember.
func (a *account) isClosed() bool { return len(a.Evictions) == 0 && a.Canary == nil && a.Surplus == 0 }
