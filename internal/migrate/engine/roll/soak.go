package roll

import (
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// Soak is what a roll knows of the workloads whose first pod has not run on a new worker for [Controls.Soak]; see package workload.
type Soak struct {
	// Workloads counts those whose first pod runs. Last is the one that ends last, at Until.
	Workloads int
	Last      string
	Until     time.Time

	// Keeps has the old nodes that must not be terminated, because they could take a workload back.
	Keeps map[string]bool
	// Delays has the old nodes with more than half of a workload that soaks. Avoids has those too, and the same of a workload that has yet to
	// begin. Their drains would have to wait.
	Delays, Avoids map[string]bool
	// Refilled has the drained workers with a pod that no move follows. It tolerates the cordon, and has started while the node was kept.
	Refilled map[string]bool
}

// needsSecondDrain reports whether a drained worker has pods again. It gets no third drain, since they might keep coming.
func (v *view) needsSecondDrain(i *instanceView) bool {
	return i.drains == 1 && i.isHealthy() && v.Soak.Refilled[i.Node.Name] && v.isAfter(i, drain)
}

// isDelayedBySoak reports whether the drain of an instance would have to wait for a soak that is running.
func (v *view) isDelayedBySoak(i *instanceView) bool {
	return i.isHealthy() && v.Soak.Delays[i.Node.Name]
}

// awaitsSoak reports whether the soak holds up a replacement that has begun, or all that could begin.
func (v *view) awaitsSoak() bool {
	isHeld := func(i *instanceView) bool {
		return v.isDelayedBySoak(i) && (i.status == leaving || !v.history.hasRunningActions()) || i.mayRunPods() && v.Soak.Keeps[i.Node.Name]
	}

	for _, g := range v.groups {
		if g.rolled && g.count(isHeld) > 0 {
			return true
		}
	}
	return false
}

// describe says what a roll waits for during the soak.
func (s Soak) describe() string {
	if s.Workloads == 1 {
		return s.Last + " soaks on the new workers until " + s.Until.UTC().Format("15:04") + " UTC"
	}
	return humanize.Count(s.Workloads, "workload") + " soak on the new workers until about " + s.Until.UTC().Format("15:04") + " UTC"
}

// soakInterval is the time between two observations while the roll waits only for the soak. It still notices a crash in time.
const soakInterval = 10 * time.Second

// restDuringSoak postpones the next observation, but not beyond the end of the soak.
func (r *Roll) restDuringSoak(s Soak) {
	if due := time.Now().Add(min(soakInterval, time.Until(s.Until))); due.After(r.due) {
		r.due = due
	}
}
