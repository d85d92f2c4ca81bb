package report

import (
	"strings"
	"testing"
	"time"
)

func TestSummary(t *testing.T) {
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
func TestAnUnfinishedRunSaysHowOldItsProbesAre(t *testing.T) {
	d := &journalWriter{t: t, by: "ada@host"}
	m, err := Migrate(planned(), d.begun().action(roll, "i-1", Pass).done(roll).entries)
	if err != nil {
		t.Fatal(err)
	}
	const age = "from 12:03 UTC (13 min ago)"
	for state, want := range map[State]bool{StateAwaitingApproval: true, StateRunning: true, StateAborted: false} {
		m.RunState = RunState{State: state, AsOf: epoch.Add(16 * time.Minute)}
		for view, text := range map[string]string{"text": m.Text(), "page": m.HTML(), "totals": m.DescribeProbes()} {
			if strings.Contains(text, age) != want {
				t.Errorf("%s: the %s has %q: %v; want %v", state, view, age, !want, want)
			}
		}
	}
}
