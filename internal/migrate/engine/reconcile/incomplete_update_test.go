package reconcile

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// The update of the control plane fails halfway. The rollback restores the control plane's launch templates, and stops before it has
// restored the workers'.
func TestTheSuccessOfOneUpdateDoesNotEndTheUrgencyOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		restored := false
		s.executor.hook = func(id plan.StepID, a *Action) {
			do := a.Do
			if do == nil {
				return
			}

			a.Do = func(ctx context.Context, logf func(string)) error {
				switch {
				case id == "update-control-plane":
					return RunUpdate(ctx, func() error { return errors.Join(do(ctx, logf), errors.New("kops has failed")) })
				case restored:
					return errors.New("the rollback stops here")
				case id.Restores() != "":
					restored = true
					return RunUpdate(ctx, func() error { return do(ctx, logf) })
				}
				return do(ctx, logf)
			}
		}

		s.run(t)
		s.cfg.Direction = journal.Back
		result := s.run(t)
		if !restored || result.Ended != runstate.EndedStopped {
			t.Fatalf("the rollback has not stopped after its first update: %+v", result)
		}

		stop := s.record(t).Stop(nil, time.Now())
		if stop.Cluster != runstate.UpdateIncomplete || !stop.Urgent {
			t.Errorf("got %q, want an urgent stop for an incomplete update", stop)
		}
	})
}
