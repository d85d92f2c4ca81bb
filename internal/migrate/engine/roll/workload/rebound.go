package workload

import "slices"

// A pod that tolerates a cordon may be scheduled onto a drained node again, which the scheduler even prefers for being empty. Such a
// rebound proves nothing about new nodes, and another eviction would only repeat it. So the node may be terminated, and the pod counts
// as missing until it runs elsewhere.

// noteRebounds finds the successors that are up on a drained node, and makes the observation count them as down.
func (a *account) noteRebounds(o *observation) {
	for _, p := range o.byOwner[a.Owner] {
		if !p.toleratesCordon {
			continue
		}

		n, nodeExists := o.nodes[p.node]
		isSuccessor := a.settled != nil && !a.settled[p.podID] && len(a.missing(o)) > 0
		isReopened := nodeExists && !n.drainedByRoll

		switch {
		case isReopened || !p.isLive():
			delete(a.rebounds, p.podID)
		case isSuccessor && p.up && n.old && !a.rebounds[p.podID]:
			a.addRebound(p, o)
		}

		// Its status stays ready for a while after its node has gone.
		if a.rebounds[p.podID] {
			p.up, p.rebounded = false, true
		}
	}
}

// addRebound records a rebound. A canary's turn goes with it to its present node.
func (a *account) addRebound(p *observedPod, o *observation) {
	if a.rebounds == nil {
		a.rebounds = map[podID]bool{}
	}
	a.rebounds[p.podID] = true

	for i, e := range a.Evictions {
		if !o.proven[a.Owner] && !o.isInPlace(e.Pod) {
			a.Evictions[i].Node = p.node
		}
	}
}

// waitsForRebound reports whether a node's drain has a pod whose turn comes only when the node of a rebound is gone. A rebound on such
// a node holds no turn, or else the node could wait for its own termination.
func (w *Watch) waitsForRebound(node string) bool {
	followsRebound := func(id podID) bool {
		p := w.seen.pods[id]
		return p != nil && w.accounts[p.owner] != nil && w.accounts[p.owner].hasOnlyRebounds(w.seen)
	}
	return slices.ContainsFunc(w.drains, func(d *nodeDrain) bool { return d.node == node && slices.ContainsFunc(d.waiting, followsRebound) })
}

// hasOnlyRebounds reports whether all of an owner's pods that are not back are rebounds.
func (a *account) hasOnlyRebounds(o *observation) bool {
	down := a.successorsDown(o)
	isStarting := func(p *observedPod) bool { return !p.rebounded }
	return len(down) > 0 && !slices.ContainsFunc(down, isStarting)
}
