package journal

import (
	"testing"
	"time"
)

func TestSummary(t *testing.T) {
	epoch := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	for want, r := range map[string]RunState{
		"Waiting for approval since 12:00 UTC (13 min). 1 of 2 steps done.":     {State: StateAwaitingApproval, AsOf: epoch.Add(13*time.Minute + 59*time.Second)},
		"Paused since 2026-11-01 12:00 UTC (13 h 5 min). 1 of 2 steps done.":    {State: StatePaused, AsOf: epoch.Add(785 * time.Minute)},
		"Running since 12:00 UTC (less than 1 min). 1 of 2 steps done.":         {State: StateRunning, AsOf: epoch.Add(-time.Hour)},
		"Stopped at 12:00 UTC (1 h 14 min ago). 1 of 2 steps done.":             {State: StateStopped, AsOf: epoch.Add(74 * time.Minute)},
		"Rolled back at 2026-11-01 12:00 UTC. 1 of 2 steps done.":               {State: StateRolledBack, AsOf: epoch.Add(time.Hour)},
		"Waiting for a manual step since 12:00 UTC (1 min). 1 of 2 steps done.": {State: StateAwaitingManual, AsOf: epoch.Add(time.Minute)},
	} {
		r.Since, r.Progress = epoch, "1 of 2 steps done"
		if got := r.Summary(); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}

// Probes reach the journal only when an action ends, so those of a run that waits may be long outdated.
