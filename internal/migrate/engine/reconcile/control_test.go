package reconcile

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// updateControl sends a request to the setup's run.
func (s *setup) updateControl(t testing.TB, change func(*runstate.Control)) {
	t.Helper()
	if err := runstate.UpdateControl(context.Background(), s.store, "atlas.k8s.local", runstate.RunID(s.plan), change); err != nil {
		t.Fatal(err)
	}
}

func TestAPauseStopsBeforeTheNextActionAndAResumeGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		s.during("roll-workers", func(a *Action) {
			do := a.Do
			a.Do = func(ctx context.Context, logf func(string)) error {
				s.updateControl(t, func(c *runstate.Control) { c.Paused = &runstate.Request{By: "bob", Why: "an incident"} })
				return do(ctx, logf)
			}
		})
		r := s.run(t)
		if r.Ended != runstate.EndedPaused || !strings.Contains(r.Why, "paused by bob: an incident") {
			t.Errorf("ended %+v; want paused by bob", r)
		}
		if n := len(s.backend.t.Replaced); n != 3 {
			t.Errorf("%d nodes replaced; want two canaries and the one under way", n)
		}
		s.executor.hook = nil
		if r := s.run(t); r.Ended != runstate.EndedPaused {
			t.Errorf("still paused, it ended %+v", r)
		}
		s.updateControl(t, func(c *runstate.Control) { c.Paused = nil })
		if r := s.run(t); r.Ended != runstate.EndedDone {
			t.Errorf("resumed, it ended %+v", r)
		}
	})
}

func TestARunThatWaitsContinuesOnceItIsReleasedOrResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.cfg.Wait = true
		ended := make(chan Result)
		go func() {
			r, err := Run(t.Context(), s.cfg)
			if err != nil {
				t.Error(err)
			}
			ended <- r
		}()
		approvals := 0
		for {
			time.Sleep(time.Hour) // more than a lock's term
			select {
			case r := <-ended:
				if r.Ended != runstate.EndedDone || approvals != 2 {
					t.Errorf("ended %+v after %d holds", r, approvals)
				}
				return
			default:
			}
			st, err := s.record(t).Status(lockState(t, s.store))
			if err != nil {
				t.Fatal(err)
			}
			if !st.Lock.Held(time.Now()) {
				t.Fatal("the lock ran out while it waited")
			}
			if _, ok, err := runstate.ApproveNext(t.Context(), s.store, st, runstate.Request{By: "ann"}); err != nil || !ok {
				t.Fatalf("release: %v, %v", ok, err)
			}
			approvals++
		}
	})
}

func TestAbortRemovesTemporaryChangesAndEndsRun(t *testing.T) {
	for name, live := range map[string]bool{"asked of a run under way": true, "of one that has stopped": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				s.during("set-none", func(a *Action) {
					do := a.Do
					a.Do = func(ctx context.Context, logf func(string)) error {
						if live {
							s.updateControl(t, func(c *runstate.Control) { c.Abort = &runstate.Request{By: "bob"} })
							return do(ctx, logf)
						}
						return errors.New("no answer")
					}
				})
				r := s.run(t)
				if !live {
					if r.Ended != runstate.EndedStopped {
						t.Fatalf("ended %+v", r)
					}
					s.cfg.Direction = journal.Abort
					r = s.run(t)
				}
				if r.Ended != runstate.EndedAborted {
					t.Fatalf("ended %+v; want aborted", r)
				}
				if is := s.backend.t.state(); is.DNSControllerProtected || is.WorkersTemporaryPolicy || is.RunningWorkers != plan.ClassSet(plan.Gossip) {
					t.Errorf("the cluster is %v", is)
				}
				s.cfg.Direction = journal.Forward
				if _, err := Run(t.Context(), s.cfg); !isRefused(err) {
					t.Errorf("going on after an abort: %v; want a refusal", err)
				}
			})
		})
	}
}

// Once the launch templates have changed, workers that still gossip depend on the temporary changes, so an abort must
// not remove those.
func TestAnAbortIsRefusedWhileATemporaryChangeIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		s.stopBefore(8)
		s.run(t)
		s.cfg.Direction, s.cfg.Gates = journal.Abort, nil
		if _, err := Run(t.Context(), s.cfg); !isRefused(err) || !strings.Contains(err.Error(), "no worker needs the policy") {
			t.Errorf("%v; want a refusal that says what needs the bridge", err)
		}
		if is := s.backend.t.state(); !is.DNSControllerProtected || !is.WorkersTemporaryPolicy {
			t.Errorf("a bridge that is needed was taken down: %v", is)
		}
		s.cfg.Direction = journal.Back
		if r := s.run(t); r.Ended != runstate.EndedRolledBack {
			t.Errorf("the rollback ended %+v", r)
		}
	})
}

func TestARollbackThatIsKilledResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		s.stopBefore(9)
		s.run(t)
		s.cfg.Direction, s.cfg.Gates = journal.Back, nil
		s.migrate(t, 25)
		time.Sleep(3 * time.Minute)
		s.executor.fuse, s.cfg.Store = &killtest.Fuse{}, s.store
		s.cfg.Direction = journal.Forward
		if _, err := Run(t.Context(), s.cfg); !isRefused(err) {
			t.Errorf("forward in the middle of a rollback: %v; want a refusal", err)
		}
		s.cfg.Direction = journal.Back
		if r := s.run(t); r.Ended != runstate.EndedRolledBack {
			t.Errorf("ended %+v", r)
		}
		if pass := s.position(t).Pass; pass.Number != 2 {
			t.Errorf("it took %d passes; want the second resumed", pass.Number)
		}
		if is := s.backend.t.state(); is.RunningWorkers != plan.ClassSet(plan.Gossip) || is.DNSControllerProtected || is.WorkersTemporaryPolicy {
			t.Errorf("the cluster is %v", is)
		}
	})
}

func TestAPlanContinuesForwardAfterAPartialRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.release(t)
		s.stopBefore(9)
		s.run(t)
		s.cfg.Direction, s.cfg.To, s.cfg.Gates = journal.Back, 5, nil
		if r := s.run(t); r.Ended != runstate.EndedRolledBack {
			t.Fatalf("ended %+v", r)
		}
		if is := s.backend.t.state(); is.RunningWorkers != plan.ClassSet(plan.Gossip) || !is.DNSControllerProtected || !is.WorkersTemporaryPolicy || !is.SpecDNSNone {
			t.Errorf("after step 5 the cluster is %v", is)
		}
		if r := s.run(t); r.Ended != runstate.EndedNothing {
			t.Errorf("back again ended %+v", r)
		}
		s.cfg.Direction = journal.Forward
		if r := s.run(t); r.Ended != runstate.EndedDone {
			t.Errorf("forward again ended %+v", r)
		}
	})
}

func TestOnlyEndedRunsOfTheSameClusterAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		want := func(when string, facts []plan.Fact, want int) {
			if n, err := runstate.CountEnded(t.Context(), s.store, s.plan.Problem.Cluster, facts); n != want || err != nil {
				t.Errorf("%s: %d, %v; want %d", when, n, err, want)
			}
		}
		s.stopBefore(2)
		s.run(t)
		want("during the run", s.plan.Observed, 0)
		s.cfg.Direction, s.cfg.Gates = journal.Back, nil
		s.run(t)
		want("after the rollback", s.plan.Observed, 1)
		want("with other facts", append([]plan.Fact{{Subject: "another", What: "fact", Digest: "1"}}, s.plan.Observed...), 0)
	})
}

// A position follows from the order of entries. That clocks jump changes nothing.
func TestClockJumpsInTheJournalDoNotChangeThePosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.run(t)
		entries := s.record(t).Entries
		want, err := runstate.Replay(s.plan, entries)
		if err != nil {
			t.Fatal(err)
		}
		random := fixture.Rand()
		for i := range entries {
			entries[i].Time = entries[i].Time.Add(time.Duration(random.Int64N(int64(48*time.Hour))) - 24*time.Hour)
		}
		got, err := runstate.Replay(s.plan, entries)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(runstate.Position{}, "Open"), cmpopts.IgnoreUnexported(runstate.Position{})); diff != "" {
			t.Errorf("position (-want +got):\n%s", diff)
		}
	})
}

func TestDryRunChangesNothingAndListsActions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.executor.hook = func(_ plan.StepID, a *Action) {
			a.Do = func(context.Context, func(string)) error { t.Error("a dry run acted"); return nil }
			a.Abort = func(context.Context) (string, error) { t.Error("a dry run tidied up"); return "", nil }
		}
		s.cfg.Store = unwritable{s.store, t}
		p, err := DryRun(t.Context(), s.cfg, false)
		if err != nil {
			t.Fatal(err)
		}
		if len(p.Steps) != len(s.plan.Steps) || p.Refused != "" {
			t.Errorf("%d steps, refused %q", len(p.Steps), p.Refused)
		}
		if a := p.Steps[0].Actions; len(a) != 1 || a[0].ID != "expose" || a[0].Gates[0].Verdict != "" {
			t.Errorf("the first step's actions are %+v", a)
		}
		p, err = DryRun(t.Context(), s.cfg, true)
		if err != nil {
			t.Fatal(err)
		}
		if g := p.Steps[0].Actions[0].Gates[0]; g.Verdict != journal.Pass {
			t.Errorf("in shadow the gate answers %+v", g)
		}
		s.backend.t.Edits++
		if p, err = DryRun(t.Context(), s.cfg, false); err != nil || p.Refused == "" || len(p.Changed) != 1 {
			t.Errorf("of a cluster that changed: %+v, %v", p, err)
		}
	})
}

// watcher is a probe source whose samples the test controls.
type watcher struct {
	every time.Duration
	sees  func() string // what goes wrong; empty if nothing
	gives error         // why it ends by itself
}

func (watcher) Name() string { return "operator" }

func (w watcher) Watch(ctx context.Context, sink func(probe.Path, probe.Sample)) error {
	for w.gives == nil && sleep(ctx, w.every) {
		sink(probe.LoadBalancer, probe.Sample{Path: probe.LoadBalancer, Began: time.Now(), Err: w.sees()})
	}
	return w.gives
}

func TestOnlyAnOutageBeyondTheLimitStopsARun(t *testing.T) {
	for _, tt := range []struct {
		name  string
		away  time.Duration // how long the API is away in the roll
		gives error
		ended string
		why   string
	}{
		{"nothing is lost", 0, nil, runstate.EndedDone, ""},
		{"a gap that nobody notices", 20 * time.Second, nil, runstate.EndedDone, ""},
		{"a gap that somebody does", 30 * time.Second, nil, runstate.EndedStopped, "--max-api-outage is 25 s: connection refused"},
		{"it does not come back", time.Hour, nil, runstate.EndedStopped, "no probe was answered for 2"},
		{"it cannot be measured", 0, errors.New("no route"), runstate.EndedStopped, "cannot probe the API from the operator's machine: no route"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				var until atomic.Int64 // when the API is back, in nanoseconds
				s.cfg.ProbeSources = []probe.ProbeSource{watcher{every: 100 * time.Millisecond, gives: tt.gives, sees: func() string {
					if time.Now().UnixNano() < until.Load() {
						return "connection refused"
					}
					return ""
				}}}
				s.executor.hook = func(step plan.StepID, a *Action) {
					do := a.Do
					if do == nil {
						a.Gates = append(a.Gates, answers("takes a while", 0, func() (journal.Verdict, string) { sleep(t.Context(), 10*time.Second); return journal.Pass, "" }))
						return
					}
					a.Do = func(ctx context.Context, logf func(string)) error {
						if step == "canary" && until.Load() == 0 {
							sleep(ctx, 50*time.Millisecond) // between two probes, so that neither races with the outage
							until.Store(time.Now().Add(tt.away).UnixNano())
						}
						sleep(ctx, 10*time.Second)
						return do(ctx, logf)
					}
				}
				r := s.run(t)
				if r.Ended != tt.ended || !strings.Contains(r.Why, tt.why) {
					t.Errorf("ended %+v; want %s, %q", r, tt.ended, tt.why)
				}
				if tt.gives != nil {
					if len(s.backend.t.Trace) > 0 {
						t.Errorf("unmeasured it did %v", s.backend.t.Trace)
					}
					return
				}
				var sent int
				for _, e := range s.record(t).Entries {
					var o journal.OutcomeDetail
					if err := e.Decode(&o); err == nil {
						for _, a := range o.Availability {
							sent += a.Sent
						}
					}
				}
				if sent < 100 {
					t.Errorf("%d probes journalled", sent)
				}
			})
		})
	}
}

func TestStatusReportsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		if _, err := runstate.Current(t.Context(), s.store, "atlas.k8s.local"); !errors.Is(err, runstate.ErrNoRun) {
			t.Errorf("before anything began: %v; want ErrNoRun", err)
		}
		s.stopBefore(5)
		s.run(t)
		st, err := s.record(t).Status(lockState(t, s.store))
		if err != nil {
			t.Fatal(err)
		}
		next, ok := st.Next()
		if !ok || next.Number != 5 || st.Reached != 4 || st.Ended != runstate.EndedStopped || st.Over != "" || !slices.Equal(st.Temporary, []plan.StepID{"keep-dns-controller", "add-policy"}) {
			t.Errorf("status %+v, next %+v", st, next)
		}
	})
}
