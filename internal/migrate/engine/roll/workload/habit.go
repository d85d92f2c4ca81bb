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

// mostWithHabit returns the pods on new nodes that match, if they are at least half of those that are compared with the workload's habit.
// Among many pods, some are always unlucky.
func (d *decider) mostWithHabit(e *entry, matches func(*entry, *observedPod) bool) (pods []*observedPod) {
	if e.Habit.Run == 0 || !d.seen.hasOldWorkers {
		return nil
	}

	compared := 0
	for _, p := range d.seen.byWorkload[e.Workload] {
		isWatched := d.isSoaking(e) || d.now.Sub(p.started) < probation
		if !isWatched || p.owner != e.Habit.Owner || !d.canSoak(p) || !d.seen.nodes[p.node].new {
			continue
		}

		compared++
		if matches(e, p) {
			pods = append(pods, p)
		}
	}

	if 2*len(pods) < compared {
		return nil
	}
	return pods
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

// reviewHabit has the pods judged that do far worse than their predecessors.
func (d *decider) reviewHabit(e *entry) {
	worse := d.mostWithHabit(e, d.breaksHabit)
	if len(worse) == 0 {
		return
	}

	watched := e.onProbation()
	for _, p := range worse {
		_, isJudged := watched[p.UID]
		awaitsPod := func(m *move) bool { return m.Successor == p.podID || m.Pod.Name == p.Name }

		switch i := slices.IndexFunc(e.Moves, awaitsPod); {
		case isJudged:
		case i >= 0:
			e.Moves[i].Steady = true
		default:
			m := &move{Pod: podID{Namespace: p.Namespace, Name: p.Name}}
			if d.runsUnready(e, p) && !e.Habit.isEarly(p.lastRun) { // it hangs, and its crashes were the usual ones
				m.RestartsAtArrival = p.restarts
			}
			d.reopenMove(e, m, p)
		}
	}
}
