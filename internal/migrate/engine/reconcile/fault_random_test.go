//go:build !race

package reconcile

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// Whatever fails whenever: no two writers, no step before its needs, and in the
// end the same.
func TestRandomFaultsLeadToTheSameEnd(t *testing.T) {
	var want *setup
	synctest.Test(t, func(t *testing.T) {
		want = newSetup()
		want.release(t)
		want.run(t)
	})
	trace := killtest.Trace(want.record(t).Entries)
	rapid.Check(t, func(rt *rapid.T) {
		bad := rapid.SliceOfN(rapid.IntRange(0, 60), 0, 6).Draw(rt, "gates that do not pass")
		fails := rapid.SliceOfN(rapid.IntRange(0, 40), 0, 4).Draw(rt, "actions that fail")
		slow := rapid.IntRange(1, 200).Draw(rt, "first write without an answer")
		synctest.Test(t, func(t *testing.T) {
			s := newSetup()
			s.release(t)
			s.cfg.Store = faulty{s.store, slow, slow + 3, new(int)}
			gates, actions := 0, 0
			s.executor.hook = func(_ plan.StepID, a *Action) {
				a.Gates = append(a.Gates, answers("by chance", 0, func() (journal.Verdict, string) {
					gates++
					if slices.Contains(bad, gates) {
						return journal.Unknown, "by chance"
					}
					return journal.Pass, "by chance"
				}))
				if do := a.Do; do != nil {
					a.Do = func(ctx context.Context, logf func(string)) error {
						actions++
						if slices.Contains(fails, actions) {
							return errors.New("by chance")
						}
						return do(ctx, logf)
					}
				}
			}
			var r Result
			for range 1 + len(bad) + len(fails) {
				if r = s.run(t); r.Ended == runstate.EndedDone {
					break
				}
			}
			if r.Ended != runstate.EndedDone {
				t.Fatalf("ended %+v", r)
			}
			sameEnd(t, "by chance", trace, want, s)
			needsHeld(t, s)
		})
	})
}
