package reconcile

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestAStepGateStopsTheRunButNeitherAnAbortNorARollback(t *testing.T) {
	for _, tt := range []struct {
		before int
		leave  journal.Direction
		want   string
	}{{1, journal.Abort, runstate.EndedAborted}, {8, journal.Back, runstate.EndedRolledBack}} {
		synctest.Test(t, func(t *testing.T) {
			s := newSetup()
			s.release(t)
			s.cfg.StepGates = func(step plan.Planned) []Gate {
				if step.Number != tt.before && !step.Reverts {
					return nil
				}
				return []Gate{answers("hosts", 0, func() (journal.Verdict, string) { return journal.Fail, "no boothook" })}
			}
			if r := s.run(t); r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, "no boothook") || s.position(t).Reached != tt.before-1 {
				t.Fatalf("ended %+v; want a stop before step %d", r, tt.before)
			}
			s.cfg.Direction = tt.leave
			if r := s.run(t); r.Ended != tt.want {
				t.Errorf("%s ended %+v", tt.leave, r)
			}
		})
	}
}
