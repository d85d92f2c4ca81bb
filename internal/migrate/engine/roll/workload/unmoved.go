package workload

import "maps"

// This file is about the pods of a draining node that have no move: those that do not work, are given up, or get no successor.

// evictPodsWithoutMoves lets the drains evict the pods that nothing can be done for.
func (d *decider) evictPodsWithoutMoves() {
	moving, kept := map[podID]bool{}, map[string]bool{}
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			moving[m.Pod] = true
			kept[m.Node] = kept[m.Node] || m.State.isRunning() || m.State == terminating && d.seen.nodes[m.Node].healthy
		}
	}
	maps.Copy(kept, d.out.soak.Keeps)
	for _, a := range d.out.absences {
		for _, name := range a.Keeps {
			kept[name] = true
		}
	}

	for _, drain := range d.seen.drains {
		if d.waitsAsAWhole[drain.node] {
			continue
		}

		var last []*observedPod
		for _, id := range drain.pods {
			p := d.seen.pods[id]
			switch {
			case moving[id]:
			case p == nil && d.now.Before(drain.listed): // it may be newer than the observation
				kept[drain.node] = true
			case p == nil, !p.live, p.unwatched:
				d.letGo(id, Case{})
			case d.goesLast(p):
				last = append(last, p)
			case !d.letGoWithoutMove(p, false):
				kept[drain.node] = true
			}
		}

		// Nothing brings these back, or the other pods may need them, so they stay for as long as the node may be opened again.
		for _, p := range last {
			d.out.heldUp[drain.node] = d.out.heldUp[drain.node] || d.out.soak.Keeps[drain.node]
			d.letGoWithoutMove(p, kept[drain.node])
		}
	}
}

// goesLast reports whether a pod gets no successor.
func (d *decider) goesLast(p *observedPod) bool {
	ends, _ := d.endsWithNode(p)
	return ends || !p.hasOwner()
}

// letGoWithoutMove reports whether a pod may be evicted. One that is ready gets a move as soon as it is up.
func (d *decider) letGoWithoutMove(p *observedPod, nodeIsKept bool) bool {
	_, isJudged := d.endsWithNode(p)

	reason, mayStop := d.letGo(p.podID, Case{
		NodeHasUnaskedLoss: d.unaskedLoss[p.node], GoesLast: d.goesLast(p), NodeIsKept: nodeIsKept, IsGivenUp: d.rules.Ignores(p.workload, p.Name),
		Works: p.ready && !d.isBeyondHelp(p) || !isJudged, IsReady: p.ready, RunIsStopping: !d.ledger.FailedAt.IsZero(),
	})

	switch {
	case reason == givenUp && (p.ready || !p.hasOwner() || len(p.described.DataPaths) > 0):
		d.giveUp(p.workload, ignoredByOperator)
	case mayStop && !p.hasOwner():
		d.giveUp(p.workload, withoutController)
	}

	return mayStop
}
