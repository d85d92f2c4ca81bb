package reconcile

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// during breaks the actions of one step.
func (s *setup) during(step plan.StepID, f func(a *Action)) {
	s.executor.hook = func(id plan.StepID, a *Action) {
		if id == step {
			f(a)
		}
	}
}

// answers returns a gate whose verdict comes from a function.
func answers(name string, within time.Duration, f func() (journal.Verdict, string)) Gate {
	return Gate{Name: name, Within: within, Check: func(context.Context) (journal.Verdict, string) { return f() }}
}

// The rows of the fault table that are the driver's to survive, or to stop at.
func TestFaultsEndAsPredicted(t *testing.T) {
	for _, tt := range []struct {
		name  string
		spoil func(t *testing.T, s *setup)
		ended string
		why   string // part of the message
		after func(t *testing.T, s *setup)
	}{
		{
			name: "a canary that never joins stops the roll before any other worker is touched, and is tidied up",
			spoil: func(_ *testing.T, s *setup) {
				s.during("canary", func(a *Action) {
					a.Do = func(context.Context, func(string)) error { return nil }
					a.Gates = []Gate{answers("the canary is a node", 5*time.Minute, func() (journal.Verdict, string) { return journal.Fail, "no node after 5 min" })}
				})
			},
			ended: runstate.EndedStopped, why: `check "the canary is a node" failed: no node after 5 min`,
			after: func(t *testing.T, s *setup) {
				if len(s.executor.aborted) != 1 || len(s.backend.t.Replaced) != 0 {
					t.Errorf("tidied up %v, replaced %v; want the canary alone tidied up, and nothing replaced", s.executor.aborted, s.backend.t.Replaced)
				}
			},
		},
		{
			name: "a canary that joins by the old path stops the roll",
			spoil: func(_ *testing.T, s *setup) {
				s.during("canary", func(a *Action) {
					a.Gates = append(a.Gates, answers("it joined through the load balancer", time.Minute, func() (journal.Verdict, string) { return journal.Fail, "it asked a gossip seed" }))
				})
			},
			ended: runstate.EndedStopped, why: "it asked a gossip seed",
			after: func(t *testing.T, s *setup) {
				if n := len(s.backend.t.Replaced); n != 1 {
					t.Errorf("%d nodes replaced; want the canary's", n)
				}
			},
		},
		{
			name: "an API that flaps is waited for",
			spoil: func(_ *testing.T, s *setup) {
				s.during("roll-workers", func(a *Action) {
					began := time.Now()
					a.Gates = append(a.Gates, answers("the API answers", time.Minute, func() (journal.Verdict, string) {
						if time.Since(began) < 20*time.Second {
							return journal.Unknown, "connection refused"
						}
						return journal.Pass, "200 OK"
					}))
				})
			},
			ended: runstate.EndedDone,
		},
		{
			name: "an API that does not come back is unknown, and unknown stops",
			spoil: func(_ *testing.T, s *setup) {
				s.during("roll-workers", func(a *Action) {
					a.Gates = append(a.Gates, answers("the API answers", time.Minute, func() (journal.Verdict, string) { return journal.Unknown, "connection refused" }))
				})
			},
			ended: runstate.EndedStopped, why: "could not be evaluated: connection refused (after 1 min)",
		},
		{
			name: "a spec that is edited in the middle of a step stops it between two actions",
			spoil: func(_ *testing.T, s *setup) {
				s.during("roll-workers", func(a *Action) {
					do := a.Do
					a.Do = func(ctx context.Context, logf func(string)) error {
						s.backend.t.Edits++
						return do(ctx, logf)
					}
				})
			},
			ended: runstate.EndedStopped, why: "something else changed the cluster during the step",
			after: func(t *testing.T, s *setup) {
				if n := len(s.backend.t.Replaced); n != 3 { // two canaries, and the one during which it was edited
					t.Errorf("%d nodes replaced; want 3", n)
				}
				if r := s.run(t); r.Ended != runstate.EndedStopped || len(r.Changed) != 1 {
					t.Errorf("another run ended %+v; want that it says what changed", r)
				}
			},
		},
		{
			name: "a node of before that the autoscaler adds during the roll is replaced, too",
			spoil: func(_ *testing.T, s *setup) {
				added := false
				s.during("roll-workers", func(a *Action) {
					do := a.Do
					a.Do = func(ctx context.Context, logf func(string)) error {
						if !added {
							added = true
							s.backend.t.Workers = append(s.backend.t.Workers, fakeNode{Name: "scaled", Group: "nodes-a", Place: "scaled"})
						}
						return do(ctx, logf)
					}
				})
			},
			ended: runstate.EndedDone,
			after: func(t *testing.T, s *setup) {
				if s.backend.t.Replaced["scaled"] != 1 {
					t.Errorf("replaced %v; want the added one among them", s.backend.t.Replaced)
				}
			},
		},
		{
			name: "an action that is undone again and again stops the run",
			spoil: func(_ *testing.T, s *setup) {
				s.during("expose", func(a *Action) { a.Do = func(context.Context, func(string)) error { return nil } })
			},
			ended: runstate.EndedStopped, why: "had no lasting effect after 3 attempts",
		},
		{
			name: "an action that does not end is ended, and stops",
			spoil: func(_ *testing.T, s *setup) {
				s.during("expose", func(a *Action) {
					a.Timeout = time.Minute
					a.Do = func(ctx context.Context, _ func(string)) error { <-ctx.Done(); return ctx.Err() }
				})
			},
			ended: runstate.EndedStopped, why: "timed out after 1 min",
		},
		{
			name: "a cluster that cannot be seen stops",
			spoil: func(_ *testing.T, s *setup) {
				s.during("canary", func(a *Action) {
					a.Gates = append(a.Gates, answers("blinds the executor", 0, func() (journal.Verdict, string) {
						s.executor.observeErr = errors.New("503 Service Unavailable")
						return journal.Pass, "from now on"
					}))
				})
			},
			ended: runstate.EndedStopped, why: "observe atlas.k8s.local: 503 Service Unavailable",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				tt.spoil(t, s)
				r := s.run(t)
				if r.Ended != tt.ended || !strings.Contains(r.Why, tt.why) {
					t.Errorf("ended %+v; want %s, %q", r, tt.ended, tt.why)
				}
				p := s.position(t)
				if p.Ended != tt.ended || !strings.Contains(p.Why, tt.why) {
					t.Errorf("the journal says it ended %s, %q", p.Ended, p.Why)
				}
				if tt.after != nil {
					tt.after(t, s)
				}
			})
		})
	}
}

func TestAnInterruptionEndsTheActionCleansUpAndIsJournalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		ctx, interrupt := context.WithCancel(t.Context())
		s.during("canary", func(a *Action) {
			a.Do = func(ctx context.Context, _ func(string)) error {
				interrupt()
				<-ctx.Done()
				return ctx.Err()
			}
		})
		r, err := Run(ctx, s.cfg)
		if !errors.Is(err, context.Canceled) || r.Ended != runstate.EndedInterrupted {
			t.Errorf("%+v, %v; want interrupted", r, err)
		}
		if len(s.executor.aborted) != 1 {
			t.Errorf("tidied up %v; want the canary", s.executor.aborted)
		}
		entries := s.record(t).Entries
		if e := entries[len(entries)-1]; e.Kind != journal.Ended || e.Result != runstate.EndedInterrupted {
			t.Errorf("the journal ends with %+v", e)
		}
		if e := entries[len(entries)-2]; e.Kind != journal.Outcome || e.Result != runstate.EndedInterrupted {
			t.Errorf("before it stands %+v", e)
		}
		s.executor.hook = nil
		if r := s.run(t); r.Ended != runstate.EndedDone {
			t.Errorf("then it ended %+v", r)
		}
	})
}

func TestAPlanIsRefusedWhenTheClusterHasChangedSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.backend.t.Edits++
		s.cfg.Shell.State = "file:///srv/state"
		_, err := Run(t.Context(), s.cfg)
		var refused *RefusedError
		if !errors.As(err, &refused) || len(refused.Changed) != 1 {
			t.Fatalf("%v; want a refusal that says what changed", err)
		}
		if want := "make a new plan: muster plan cluster atlas.k8s.local --state file:///srv/state --to none -o plan.yaml"; refused.Next != want {
			t.Errorf("next %q, want %q", refused.Next, want)
		}
		if ids, err := runstate.Runs(t.Context(), s.store, "atlas.k8s.local"); err != nil || len(ids) > 0 {
			t.Errorf("a refused plan left %v, %v", ids, err)
		}
	})
}

func TestAPlanIsRefusedWhileAnotherIsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.run(t) // up to the first approval
		other := s.cfg
		other.Plan = plan.NewFile(other.Plan.Plan, s.backend.t.facts())
		if _, err := Run(t.Context(), other); !isRefused(err) || !strings.Contains(err.Error(), runstate.RunID(s.plan)) {
			t.Errorf("%v; want a refusal that names the run under way", err)
		}
	})
}

func TestGatesThatStoppedARunAreCheckedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		verdict := journal.Fail
		s.during("canary", func(a *Action) {
			a.Gates = append(a.Gates, answers("it joined through the load balancer", 0, func() (journal.Verdict, string) { return verdict, "it says so" }))
		})
		for range 2 { // the cluster shows the canary as done, and its gate has not passed
			if r := s.run(t); r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, "joined through") {
				t.Fatalf("ended %+v; want stopped by the gate", r)
			}
		}
		verdict = journal.Pass
		if r := s.run(t); r.Ended != runstate.EndedDone {
			t.Errorf("then it ended %+v", r)
		}
	})
}

// needsHeld reads from the journal that every step began after its needs had
// passed, and ended before the next one began.
func needsHeld(t *testing.T, s *setup) {
	t.Helper()
	passed := map[string]bool{}
	for _, e := range s.record(t).Entries {
		var asked journal.GateDetail
		if e.Kind == journal.Gate && e.Action == "" && e.Result == string(journal.Pass) {
			if err := e.Decode(&asked); err != nil {
				t.Fatal(err)
			}
			passed[e.Step+asked.Name] = true
		}
		if e.Kind != journal.Intent || e.Action != "" {
			continue
		}
		for _, step := range s.plan.Steps {
			if journal.StepKey(step) != e.Step {
				continue
			}
			for _, need := range step.Gates {
				if !passed[e.Step+need] {
					t.Errorf("step %s began before %q had passed", e.Step, need)
				}
			}
		}
	}
}
