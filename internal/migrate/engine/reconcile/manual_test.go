package reconcile

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// manually makes the step expose one that a person carries out. The function
// returned does it.
func (s *setup) manually(t *testing.T) func() {
	var done atomic.Bool
	s.during("expose", func(a *Action) {
		a.Manual, a.Do = true, nil
		a.Gates = []Gate{answers("exposed", 0, func() (journal.Verdict, string) {
			if done.Load() {
				return journal.Pass, "it is there"
			}
			return journal.Fail, "there is none; type kops update cluster"
		})}
	})
	return func() {
		t.Helper()
		if err := s.executor.act("expose", toggles["expose"].do); err != nil {
			t.Fatal(err)
		}
		done.Store(true)
	}
}

func TestManualActionMakesRunWaitInsteadOfFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		do := s.manually(t)
		for range 2 {
			r := s.run(t)
			if r.Ended != runstate.EndedWaiting || !strings.HasPrefix(r.Why, "waiting for you: ") || !strings.HasSuffix(r.Why, ": there is none; type kops update cluster") {
				t.Fatalf("ended %+v; want that it is their turn, and what to type", r)
			}
		}
		do()
		if r := s.run(t); r.Ended != runstate.EndedDone {
			t.Errorf("once it was done: %+v", r)
		}
	})
}

// An action that needs the operator's confirmation ends even a waiting run, since the flag cannot be passed to a
// running process.
func TestAnActionThatNeedsConfirmationEndsTheRun(t *testing.T) {
	for name, wait := range map[string]bool{"one that waits": true, "one that does not": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				s.cfg.Wait = wait
				do := s.manually(t)
				hook := s.executor.hook
				s.during("expose", func(a *Action) {
					hook("expose", a)
					a.Confirm = "--confirmed expose"
					a.Gates = []Gate{answers("it is done", 0, func() (journal.Verdict, string) { return journal.Unknown, "nobody has said so" })}
				})
				want := Result{
					Ended: runstate.EndedWaiting, Step: "1 of 13, add port 3988 to the NLB", StepNumber: 1, StepID: "expose", Reached: 1, CanRollBack: true,
					Confirm: "--confirmed expose", Why: "waiting for you: add port 3988 to the NLB: nobody has said so",
					Stop: runstate.Stop{Cause: runstate.CauseWaiting, Cluster: runstate.ManualStep, First: "Perform that step, and continue. If you have begun it, finish it now.", Details: []string{
						"The migration has replaced no node so far.",
						"Do not run kops update or your pipelines until the run has ended.",
					}},
				}
				if diff := cmp.Diff(want, s.run(t), cmpopts.IgnoreFields(want, "Lock")); diff != "" {
					t.Fatalf("(-want +got):\n%s", diff)
				}
				do()
				s.executor.hook = hook
				if r := s.run(t); r.Ended != runstate.EndedDone {
					t.Errorf("once it was said: %+v", r)
				}
			})
		})
	}
}

func TestAWaitingRunContinuesAfterTheManualAction(t *testing.T) {
	for name, abort := range map[string]bool{"and goes on": false, "and may be aborted meanwhile": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				s.cfg.Wait = true
				do := s.manually(t)
				ended := make(chan Result, 1)
				go func() {
					r, err := Run(t.Context(), s.cfg)
					if err != nil {
						t.Error(err)
					}
					ended <- r
				}()
				time.Sleep(time.Hour) // more than a lock's term
				entries := len(s.record(t).Entries)
				time.Sleep(time.Hour)
				if now := len(s.record(t).Entries); now != entries {
					t.Errorf("waiting for an hour wrote %d entries", now-entries)
				}
				want := runstate.EndedDone
				if abort {
					want = runstate.EndedAborted
					s.updateControl(t, func(c *runstate.Control) { c.Abort = &runstate.Request{By: "bob"} })
				} else {
					do()
				}
				if r := <-ended; r.Ended != want {
					t.Errorf("ended %+v, want %s", r, want)
				}
			})
		})
	}
}
