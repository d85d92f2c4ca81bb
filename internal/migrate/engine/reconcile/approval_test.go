package reconcile

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestAnApprovalWithdrawnDuringTheChecksBeforeItsStepStopsTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		s.cfg.StepGates = func(step plan.Planned) []Gate {
			return []Gate{{Name: "slow", Check: func(context.Context) (journal.Verdict, string) {
				if step.Irreversible {
					s.updateControl(t, func(c *runstate.Control) { c.Withdraw(1, step) })
				}
				return journal.Pass, ""
			}}}
		}
		if r := s.run(t); r.Ended != runstate.EndedWaiting || r.Reached != len(s.plan.Steps)-1 {
			t.Errorf("ended %+v; want it to wait before the last step", r)
		}
	})
}

func TestTheJournalNamesWhoApprovedAStepAheadOfTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		s.run(t)
		var steps []string
		for _, e := range s.record(t).Entries {
			if e.Kind == journal.Note && strings.Contains(string(e.Detail), "approved by ann") {
				steps = append(steps, e.Step)
			}
		}
		if got, want := strings.Join(steps, ", "), "12 roll-control-plane, 13 scrub"; got != want {
			t.Errorf("approvals journalled for %q; want %q", got, want)
		}
	})
}
