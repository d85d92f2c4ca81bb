package workload

import (
	"time"
)

// This file is about the applications that are down, because they work on an old worker and crash on a new one. They come before all else.

// longRun is the time after which a crash is no stumble at the start. The third of such crashes would come too late to wait for it.
const longRun = 10 * time.Second

// keepsCrashing reports whether a pod has crashed too often since it had some restarts.
func (d *decider) keepsCrashing(p *observedPod, restartsBefore int) bool {
	crashes, isRunning := p.crashes-restartsBefore, !p.runningSince.IsZero()
	if p.lastRun < longRun {
		return crashes >= 3 && !isRunning
	}

	return crashes >= 2 && !p.hasOutlastedLastRun(d.now)
}

// hasOutlastedLastRun reports whether a pod has been running for clearly longer than it did before its last crash.
func (p *observedPod) hasOutlastedLastRun(now time.Time) bool {
	return !p.runningSince.IsZero() && now.Sub(p.runningSince) > p.lastRun+longRun
}

// mayReturn reports whether a missing pod's successor is on a new worker, and an old one is left that could take it back. Only a pod that
// did not crash before can show that the new node makes it crash.
func (d *decider) mayReturn(m *move, s *observedPod) bool {
	return m.Steady && !m.RunsOnce && d.seen.nodes[s.node].new && d.seen.hasOldWorkers
}

// judgeCrashes adds to the wait for a successor what its crashes mean. If they are its own fault, the run stops at once, and the cleanup
// puts the pod back. While another application is down, the pod may only lack that one. It is then put back without a stop.
//
// That needs an old node that is not cordoned. Without one, no further pod is taken down, and the next start of the pod decides.
func (d *decider) judgeCrashes(e *entry, m *move, s *observedPod, w wait) wait {
	mayLackAnother := d.othersAreDown(e) && !d.seen.stopping
	if mayLackAnother {
		m.RestartsBefore = s.restarts
	}

	isCrashing, hasHome := d.keepsCrashing(s, m.RestartsAtArrival), len(d.seen.homesOf(e)) > 0
	hasCrashedUnexcused := !w.causedElsewhere && s.crashes >= m.RestartsBefore+2 // the first of those runs may have begun too early
	d.awaitsCrashVerdict = d.awaitsCrashVerdict || isCrashing && !hasHome
	d.watchesLateCrash = d.watchesLateCrash || s.crashes > m.RestartsAtArrival && s.lastRun >= longRun

	switch {
	case !mayLackAnother && (d.keepsCrashing(s, m.RestartsBefore) || isCrashing && !hasHome && hasCrashedUnexcused):
		w.trouble, w.causedElsewhere, w.isFinal = s.lastCrash, false, true
		w.reason = "pod " + s.Name + " on node " + s.node + " " + s.lastCrash.text
		d.out.hasLateCrash = d.out.hasLateCrash || s.lastRun >= longRun
	case isCrashing && hasHome && !m.WasPutBack && !d.seen.stopping:
		m.WasPutBack = true
		d.out.crashing = append(d.out.crashing, s)
	default:
		return w
	}

	e.CrashedAfter = max(e.CrashedAfter, s.lastRun, time.Second)
	return w
}

// wouldBlurCrash reports whether the eviction of a pod would excuse the next crash of another. That one would then go on crashing for as long
// as this one is missing. A node without a surge does not wait, since its evicted pods may need its termination.
func (d *decider) wouldBlurCrash(t *turn, m *move) bool {
	if d.seen.nodes[m.Node].isReplacedLater() {
		return false
	}

	isLastPod := d.count(t.entry).ready == 1 && len(t.away) == 0
	return d.awaitsCrashVerdict || d.watchesLateCrash && isLastPod
}

// After a stop for a late crash, other applications may follow, and nobody else would put them back. So the cleanup watches each successor
// until it has been ready for lateCrashWatch, and those that have crashed once for longer. It ends after longestWatch.
const lateCrashWatch, longestWatch = 3 * time.Minute, 8 * time.Minute

// watchEnds returns when the successors that are on probation have been ready for [lateCrashWatch]; zero if there are none.
func (l *ledger) watchEnds(o *observation) (last time.Time) {
	for _, e := range l.Entries {
		for _, p := range o.byWorkload[e.Workload] {
			_, hasArrived := e.Arrivals[p.UID]
			isOnProbation := hasArrived || e.Canary != nil && e.Canary.Pod == p.podID
			if ends := p.readySince.Add(lateCrashWatch); isOnProbation && p.ready && ends.After(last) {
				last = ends
			}
		}
	}

	return last
}

// othersAreDown reports whether another workload has no ready pod until its evicted ones are back, and nothing speaks against their return.
func (d *decider) othersAreDown(e *entry) bool {
	return len(d.down) > 1 || len(d.down) == 1 && !d.down[e.Workload]
}

// timeToOutlast returns how long a successor has to be ready, because it has crashed on a new node, or another pod of its workload has.
func (d *decider) timeToOutlast(e *entry, m *move, s *observedPod) time.Duration {
	const longest = 5 * time.Minute

	lastRun := e.CrashedAfter
	if s.restarts > 0 && m.Steady {
		lastRun = max(lastRun, s.lastRun, time.Second)
	}
	if lastRun == 0 || !d.seen.nodes[s.node].new {
		return 0
	}

	return afterRestart + min(lastRun, longest)
}

// nodesForReturn returns the drained workers that stay for a crashing pod whose own node is gone. One without a surge cannot stay, since
// other pods may be waiting for its replacement.
func (d *decider) nodesForReturn(m *move, s *observedPod) (names []string) {
	_, nodeExists := d.seen.nodes[m.Node]
	if nodeExists || s.crashes == 0 {
		return nil
	}

	for _, name := range d.seen.drained {
		if !d.seen.nodes[name].isReplacedLater() {
			names = append(names, name)
		}
	}

	return names
}
