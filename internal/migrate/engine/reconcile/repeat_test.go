package reconcile

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// The repetition comes long before the next renewal would notice that the lock is gone.
func TestAnUnansweredActionIsRepeatedOnlyUnderTheLock(t *testing.T) {
	for _, tt := range []struct {
		name       string
		breaksLock bool
		wantCalls  int
		wantErr    error
	}{
		{"the process still has the lock", false, 2, nil},
		{"somebody has broken the lock", true, 1, lock.ErrLost},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				calls := 0
				s.during("expose", func(a *Action) {
					do := a.Do
					a.Do = func(ctx context.Context, logf func(string)) error {
						calls++
						if calls > 1 {
							return do(ctx, logf)
						}

						if tt.breaksLock {
							if _, err := lock.Break(ctx, s.store, runstate.LockKey("atlas.k8s.local")); err != nil {
								t.Error(err)
							}
						}
						return retry.Unanswered(errors.New("connection reset by peer"))
					}
				})

				_, err := Run(t.Context(), s.cfg)
				if calls != tt.wantCalls || !errors.Is(err, tt.wantErr) {
					t.Errorf("got %d calls and %v, want %d and %v", calls, err, tt.wantCalls, tt.wantErr)
				}
			})
		})
	}
}
