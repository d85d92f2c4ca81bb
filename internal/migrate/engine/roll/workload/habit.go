package workload

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// Some applications crash on the old workers too, so a crash on a new one proves nothing. Their pods are compared with their predecessors
// instead, and are judged like all others only if they do far worse.

// A habit says how often the pods of one owner crash on the old workers. Those of another owner have another template.
type habit struct {
	Owner health.Ref    `json:"owner"`
	Run   time.Duration `json:"run"`
}

const (
	// A pod has to crash farMoreOften times as often as its predecessor, and enoughCrashes times, since chance explains less.
	farMoreOften, enoughCrashes = 5, 3
	// longestRecovery is how long such a pod may run without being ready. A liveness probe would have restarted it by then.
	longestRecovery = 5 * time.Minute
)

// noteHabit remembers how long a pod that is not steady runs between its crashes. Of several estimates, the shortest excuses the most.
func (d *decider) noteHabit(e *entry, p *observedPod) {
	if p.crashes == 0 || d.isSteady(p) || p.runsOnce {
		return
	}

	latest, mean := max(d.now.Sub(p.lastExit), p.lastRun), d.now.Sub(p.started)/time.Duration(p.crashes)
	run := min(latest, mean)
	if e.Habit.Owner != p.owner || run < e.Habit.Run {
		e.Habit = habit{Owner: p.owner, Run: run}
	}
}

// isEarly reports whether a run is far shorter than those on the old workers.
func (h habit) isEarly(run time.Duration) bool { return run*farMoreOften < h.Run }

// podsWithHabit returns the pods on new nodes that are compared with their workload's habit.
func (d *decider) podsWithHabit(e *entry) (pods []*observedPod) {
	if e.Habit.Run == 0 || !d.seen.hasOldWorkers {
		return nil
	}

	for _, p := range d.seen.byWorkload[e.Workload] {
		isWatched := d.isSoaking(e) || d.now.Sub(p.started) < probation
		if isWatched && p.owner == e.Habit.Owner && d.canSoak(p) && d.seen.nodes[p.node].new {
			pods = append(pods, p)
		}
	}

	return pods
}

// holdsForMost reports whether at least half of those pods match. Among many pods, some are always unlucky.
func (d *decider) holdsForMost(e *entry, matches func(*entry, *observedPod) bool) bool {
	pods, matching := d.podsWithHabit(e), 0
	for _, p := range pods {
		if matches(e, p) {
			matching++
		}
	}

	return matching > 0 && 2*matching >= len(pods)
}

// runsUnready reports whether a pod has stopped being ready on a new node, and is not waiting for its next start.
func (d *decider) runsUnready(e *entry, p *observedPod) bool {
	return d.isUnreadyOnNewNode(e, p) && !p.runningSince.IsZero()
}

// breaksHabit reports whether a pod does far worse than its predecessors did.
func (d *decider) breaksHabit(e *entry, p *observedPod) bool {
	if d.runsUnready(e, p) && d.hangs(e, p) && d.now.Sub(later(p.runningSince, p.readyChanged)) >= longestRecovery {
		return true
	}
	if p.crashes < enoughCrashes {
		return false
	}

	meanRun := p.lastExit.Sub(p.started) / time.Duration(p.crashes)
	return e.Habit.isEarly(meanRun) && e.Habit.isEarly(p.lastRun) && d.keepsCrashing(p, 0)
}

// reviewHabit puts a workload's new pods on probation like those of a steady one, if they do far worse than their predecessors.
func (d *decider) reviewHabit(e *entry) {
	if !d.holdsForMost(e, d.breaksHabit) {
		return
	}

	watched := e.onProbation()
	for _, p := range d.podsWithHabit(e) {
		_, isJudged := watched[p.UID]
		awaited := slices.IndexFunc(e.Moves, func(m *move) bool { return m.Successor == p.podID })

		switch {
		case isJudged:
		case awaited >= 0:
			e.Moves[awaited].Steady = true
		case e.Habit.isEarly(p.lastRun):
			e.addArrival(p, 0)
		default: // its crashes so far were the usual ones
			e.addArrival(p, p.restarts)
		}
	}
}
