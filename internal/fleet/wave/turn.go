package wave

import "slices"

// Phase summarizes a cluster's status in one word.
type Phase string

// The phases. In the last three a cluster has ended, and does not count against the budget.
const (
	Waiting          Phase = "waiting" // for its turn, or for a process to resume it
	Migrating        Phase = "moving"
	AwaitingApproval Phase = "holding" // waits for approval
	Paused           Phase = "paused"  // individually, not with the fleet
	Unknown          Phase = "unknown" // its journal cannot be read
	Done             Phase = "done"
	Failed           Phase = "failed"
	Skipped          Phase = "skipped"
)

// Ended reports whether the fleet has nothing more to do with a cluster in this phase.
func (p Phase) Ended() bool { return p == Done || p == Failed || p == Skipped }

// Position is the part of a cluster's status that decides whether it is due.
type Position struct {
	Phase Phase `json:"phase"`
	Begun bool  `json:"begun"` // its journal has entries
	// Retried: it has failed before. Until it is done, it keeps other clusters from starting, as its failure did.
	Retried bool `json:"retried,omitempty"`
	// InUse: a process that may be alive holds its lock. It then counts against the budget even if it has failed or is skipped.
	InUse bool `json:"-"`
}

// Turn is the scheduling decision for a wave.
type Turn struct {
	// Due are the clusters that fit into the budget, by their index in the wave.
	Due []int
	// Halted: more clusters have failed than the wave tolerates. Those that have begun continue, so that none is left
	// half migrated.
	Halted bool
	// Deferred: a cluster cannot begin yet, because a process is working on a failed or skipped one.
	Deferred bool
}

// Passed reports whether the next wave may begin.
func (t Turn) Passed() bool { return !t.Halted && !t.Deferred && len(t.Due) == 0 }

// Turn picks the first unfinished clusters that fit the concurrency budget. at has the status of each cluster.
func (w Wave) Turn(b Budget, at []Position) Turn {
	var t Turn
	failed, retried, away := 0, 0, 0
	for i, p := range at {
		if p.Phase == Failed {
			failed++
		}
		if p.Phase.Ended() {
			continue
		}
		away += w.Clusters[i].maxNodesAway()
		if len(t.Due) < b.Clusters && (b.NodesAway == 0 || away <= b.NodesAway) {
			t.Due = append(t.Due, i)
			if p.Retried {
				retried++
			}
		}
	}
	t.Halted = failed > w.Tolerate
	if failed+retried > w.Tolerate {
		t.Due = slices.DeleteFunc(t.Due, func(i int) bool { return !at[i].Begun && !at[i].Retried })
	}
	w.deferForLocked(b, at, &t)
	return t
}

// deferForLocked keeps due clusters from starting while the budget is used by failed or skipped clusters that the
// operator is finishing or rolling back manually.
func (w Wave) deferForLocked(b Budget, at []Position, t *Turn) {
	clusters, away := 0, 0
	for i, p := range at {
		if p.InUse && (p.Phase == Failed || p.Phase == Skipped) {
			clusters, away = clusters+1, away+w.Clusters[i].maxNodesAway()
		}
	}
	t.Due = slices.DeleteFunc(t.Due, func(i int) bool {
		clusters, away = clusters+1, away+w.Clusters[i].maxNodesAway()
		deferred := !at[i].Begun && (clusters > b.Clusters || b.NodesAway > 0 && away > b.NodesAway)
		t.Deferred = t.Deferred || deferred
		return deferred
	})
}

// Minutes estimates the wave's duration from its plans, without waits for approval or the maintenance window.
func (w Wave) Minutes(b Budget) (minutes int) {
	at, spent := make([]Position, len(w.Clusters)), make([]int, len(w.Clusters))
	for t := w.Turn(b, at); !t.Passed(); t = w.Turn(b, at) {
		minutes++
		for _, i := range t.Due {
			if spent[i]++; spent[i] >= w.Clusters[i].Plan.Cost.Minutes {
				at[i].Phase = Done
			}
		}
	}
	return minutes
}
