package reconcile

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestAnUpdateWaitsForAWindowThatHasRoomForItsCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.cfg.Until, s.cfg.Wait = time.Now().Add(7*time.Minute), true

		preview, err := DryRun(t.Context(), s.cfg, false)
		if want := "would pause before step 6 (update-workers)"; err != nil || !strings.Contains(preview.Window, want) {
			t.Errorf("the dry run says %q, %v; want %q", preview.Window, err, want)
		}

		r := s.run(t)
		if r.Ended != runstate.EndedPaused || r.StepID != plan.StepUpdateWorkers || r.Stop.Cause != runstate.CauseWindow {
			t.Fatalf("ended %+v; want a pause before the update", r)
		}

		s.release(t)
		s.cfg.Until = time.Time{}
		if r := s.run(t); r.Ended != runstate.EndedDone {
			t.Errorf("without --until, it ended %+v", r)
		}
	})
}

func TestAnIncompleteUpdateIsFinishedAfterTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		failure := errors.New("kops has failed")
		s.during(plan.StepUpdateWorkers, func(a *Action) {
			do := a.Do
			a.Do = func(ctx context.Context, logf func(string)) error {
				return RunUpdate(ctx, func() error {
					if failure != nil {
						return failure
					}
					return do(ctx, logf)
				})
			}
		})
		if r := s.run(t); !r.Stop.Urgent {
			t.Fatalf("ended %+v; want an urgent stop", r)
		}

		failure, s.cfg.Until = nil, time.Now()
		if r := s.run(t); r.Ended != runstate.EndedPaused || r.Stop.Urgent || len(s.backend.t.Replaced) > 0 {
			t.Errorf("ended %+v; want a pause after the update", r)
		}
	})
}

func TestAWaitForApprovalEndsWhenItsStepNoLongerFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.cfg.Until, s.cfg.Wait = time.Now().Add(3*time.Hour), true

		r := s.run(t)
		if r.Ended != runstate.EndedPaused || r.StepID != plan.StepRollControlPlane || time.Until(s.cfg.Until) < 10*time.Minute {
			t.Errorf("ended %+v with %s to spare; want a pause before the control plane", r, time.Until(s.cfg.Until))
		}
	})
}
