package manualexec

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// found is a plan via Terraform for the example cluster.
func found(t *testing.T) plan.Plan {
	t.Helper()
	data, err := os.ReadFile("../../../../examples/atlas.k8s.local.yaml")
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Parse("atlas.yaml", data)
	if err != nil {
		t.Fatal(err)
	}
	pl, err := plan.Find(t.Context(), problem.FromSpec(c, kops.Release135, plan.Options{Via: plan.Terraform}))
	if err != nil || pl.Refused != nil || len(pl.Steps) == 0 {
		t.Fatalf("no plan: %v, %v", err, pl.Refused)
	}
	return pl
}

// fakeCluster is a cluster that the operator changes, and whose observation can fail.
type fakeCluster struct {
	mu     sync.Mutex // guards what follows
	states []plan.State
	nodes  []journal.Machine
	err    error
}

func (w *fakeCluster) observe(context.Context) (reconcile.Snapshot, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return reconcile.Snapshot{States: append([]plan.State(nil), w.states...), Nodes: append([]journal.Machine(nil), w.nodes...)}, w.err
}

// change does what a person does.
func (w *fakeCluster) change(f func(w *fakeCluster)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(w)
}

// each changes every state that the cluster may be in.
func each(f func(s *plan.State)) func(*fakeCluster) {
	return func(w *fakeCluster) {
		for i := range w.states {
			f(&w.states[i])
		}
	}
}

// effects are what each step does, written without the planner.
var effects = map[plan.StepID]func(s *plan.State){
	"expose":                func(s *plan.State) { s.NLBServesKopsController = true },
	"set-none":              func(s *plan.State) { s.SpecDNSNone = true },
	"update-workers":        func(s *plan.State) { s.WorkerTemplates, s.OldTemplateVersionsExist = plan.ClassSet(plan.None), true },
	"canary":                func(s *plan.State) { s.RunningWorkers = plan.ClassSet(plan.Gossip, plan.None) },
	"roll-workers":          func(s *plan.State) { s.RunningWorkers = plan.ClassSet(plan.None) },
	"update-control-plane":  func(s *plan.State) { s.ControlPlaneTemplateNoGossip, s.ControlPlaneOldNodeup = true, false },
	"roll-control-plane":    func(s *plan.State) { s.ControlPlane = plan.ControlPlaneNodes{NoGossipStale: 3} },
	"remove-dns-controller": func(s *plan.State) { s.DNSControllerDeployed = false },
	"narrow":                func(s *plan.State) { s.WorkersCanListInstances = false },
	"close-ports":           func(s *plan.State) { s.GossipPortsOpen = false },
	"scrub":                 func(s *plan.State) { s.OldTemplateVersionsExist = false },
}

func planned(t *testing.T, pl plan.Plan, id plan.StepID) plan.Planned {
	t.Helper()
	for _, s := range pl.Steps {
		if s.ID == id {
			return s
		}
	}
	t.Fatalf("the plan has no step %s", id)
	return plan.Planned{}
}

// script collects the logged lines.
type script struct{ lines []string }

func (s *script) log(line string) { s.lines = append(s.lines, line) }
func (s *script) text() string    { return strings.Join(s.lines, "\n") }

// perform carries actions out as the driver does, without a journal.
func perform(ctx context.Context, e *Executor, s plan.Planned, logf func(string)) (acted int, verdict journal.Verdict, reason string, err error) {
	actions, err := e.Actions(ctx, s)
	verdict = journal.Pass
	for _, a := range actions {
		acted++
		if err := a.Do(ctx, logf); err != nil {
			return acted, journal.Fail, "", err
		}
		for _, g := range a.Gates {
			if verdict, reason = g.Check(ctx); verdict != journal.Pass {
				return acted, verdict, reason, nil
			}
		}
	}
	return acted, verdict, reason, err
}

func TestAWholePlanIsCarriedOutManually(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		e := New(Config{Problem: pl.Problem, Observe: w.observe, Confirmed: []plan.StepID{"prove"}})
		for _, s := range pl.Steps {
			if do := effects[s.ID]; do != nil {
				time.AfterFunc(20*time.Minute, func() { w.change(each(do)) })
			}
			var confirmed script
			acted, verdict, reason, err := perform(t.Context(), e, s, confirmed.log)
			if err != nil || verdict != journal.Pass || acted != 1 {
				t.Fatalf("step %s: %d actions, %s: %s, %v", s.ID, acted, verdict, reason, err)
			}
			for _, h := range s.How {
				if pl.Problem.Observable(s.ID) && !strings.Contains(confirmed.text(), h) {
					t.Errorf("step %s did not say %q", s.ID, h)
				}
			}
			if pl.Problem.Observable(s.ID) && !strings.Contains(confirmed.text(), "waited 15 min for: ") {
				t.Errorf("step %s did not say what it waits for:\n%s", s.ID, confirmed.text())
			}
			if actions, err := e.Actions(t.Context(), s); err != nil || len(actions) > 0 {
				t.Errorf("step %s is done and has %d actions left, %v", s.ID, len(actions), err)
			}
		}
	})
}

func TestTerraformIsNeverApplied(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		e := New(Config{Problem: pl.Problem, Observe: w.observe, Within: time.Hour})
		began := time.Now()
		var confirmed script
		_, _, _, err := perform(t.Context(), e, planned(t, pl, "expose"), confirmed.log)
		if err == nil || !strings.Contains(err.Error(), "step 1 (expose) was not applied within 1 h; still missing: kops-controller answers through the load balancer") {
			t.Errorf("error %v", err)
		}
		if took := time.Since(began); took != time.Hour {
			t.Errorf("it took %v; want the hour that it was given", took)
		}
		reminders := strings.Count(confirmed.text(), "waited ")
		if reminders < 11 || reminders > 13 {
			t.Errorf("%d reminders in an hour; want one every 5 minutes", reminders)
		}
		// Started again, it waits for the same step and goes on once it is applied.
		w.change(each(effects["expose"]))
		if acted, verdict, _, err := perform(t.Context(), e, planned(t, pl, "expose"), confirmed.log); acted != 0 || verdict != journal.Pass || err != nil {
			t.Errorf("once applied: %d actions, %s, %v; want none left", acted, verdict, err)
		}
	})
}

func TestAStepThatCanBeObservedCannotBeConfirmed(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		e := New(Config{Problem: pl.Problem, Observe: w.observe, Confirmed: []plan.StepID{"expose"}})
		if _, _, _, err := perform(t.Context(), e, planned(t, pl, "expose"), new(script).log); err == nil {
			t.Error("the step has passed, although the cluster does not show it")
		}
	})
}

func TestThePortsOfAnEarlierReleasesPlanStayOpen(t *testing.T) {
	pl := found(t)
	w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
	actions, err := New(Config{Problem: pl.Problem, Observe: w.observe}).Actions(t.Context(), plan.Planned{ID: plan.StepClosePorts})
	if len(actions) > 0 || err != nil {
		t.Errorf("got %+v, %v; want nothing to do", actions, err)
	}
}

func TestNoCommandIsPrintedForAStepThatCannotBePrepared(t *testing.T) {
	pl := found(t)
	w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
	unsafe := errors.New("etcd would not start")
	e := New(Config{Problem: pl.Problem, Observe: w.observe, Prepare: func(context.Context, plan.Planned, func(string)) error { return unsafe }})
	var printed script
	if _, _, _, err := perform(t.Context(), e, planned(t, pl, "expose"), printed.log); !errors.Is(err, unsafe) || printed.text() != "" {
		t.Errorf("got %v after %q", err, printed.text())
	}
}

func TestWhatStopsOrDelaysAStep(t *testing.T) {
	pl := found(t)
	ready := pl.Problem.Starts[0].State
	ready.NLBServesKopsController, ready.SpecDNSNone = true, true
	for name, tt := range map[string]struct {
		begin     func(w *fakeCluster)
		after     map[time.Duration]func(w *fakeCluster)
		step      plan.StepID
		err       string // part of it
		gate      journal.Verdict
		reason    string // part of it
		confirmed string // part of it
		took      time.Duration
	}{
		"templates that bear nodes which never join stop it at once": {
			after: map[time.Duration]func(*fakeCluster){10 * time.Minute: each(func(s *plan.State) { s.WorkerTemplates = plan.ClassSet(plan.Unresolved) })},
			step:  "update-workers", err: "from a name that does not resolve: the applied files lack the load balancer's addresses; run muster patch terraform DIR --yes", took: 10 * time.Minute,
		},
		"one such template among good ones does, too": {
			after: map[time.Duration]func(*fakeCluster){10 * time.Minute: each(func(s *plan.State) { s.WorkerTemplates = plan.ClassSet(plan.Unresolved, plan.None) })},
			step:  "update-workers", err: "a name that does not resolve", took: 10 * time.Minute,
		},
		"half applied is not applied": {
			after: map[time.Duration]func(*fakeCluster){10 * time.Minute: each(func(s *plan.State) { s.WorkerTemplates = plan.ClassSet(plan.Gossip, plan.None) })},
			step:  "update-workers", err: "was not applied within", took: 2 * time.Hour, confirmed: "waited 15 min for: every worker launch template now has DNS mode None",
		},
		"what is seen in one of two ways is not done": {
			begin: func(w *fakeCluster) { w.states = append(w.states, w.states[0]) },
			after: map[time.Duration]func(*fakeCluster){10 * time.Minute: func(w *fakeCluster) {
				w.states[0].WorkerTemplates = plan.ClassSet(plan.None)
				w.states[0].OldTemplateVersionsExist = true
			}},
			step: "update-workers", err: "was not applied within", took: 2 * time.Hour,
		},
		"a cloud that does not answer for a while is waited for": {
			after: map[time.Duration]func(*fakeCluster){
				10 * time.Minute: func(w *fakeCluster) { w.err = errors.New("throttled") },
				30 * time.Minute: func(w *fakeCluster) { w.err = nil; each(effects["update-workers"])(w) },
			},
			step: "update-workers", gate: journal.Pass, confirmed: "a successful observation of the cluster; the last attempt failed: throttled", took: 30 * time.Minute,
		},
		"what no look shows stops without the operator's word": {
			step: "prove", gate: journal.Unknown, reason: "you have not confirmed it yet",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &fakeCluster{states: []plan.State{ready}}
				if tt.begin != nil {
					tt.begin(w)
				}
				for after, do := range tt.after {
					time.AfterFunc(after, func() { w.change(do) })
				}
				began := time.Now()
				var confirmed script
				e := New(Config{Problem: pl.Problem, Observe: w.observe})
				_, verdict, reason, err := perform(t.Context(), e, planned(t, pl, tt.step), confirmed.log)
				if (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
					t.Errorf("error %v; want %q", err, tt.err)
				}
				if tt.err == "" && (verdict != tt.gate || !strings.Contains(reason, tt.reason)) {
					t.Errorf("gate %s: %s; want %s: %s", verdict, reason, tt.gate, tt.reason)
				}
				if !strings.Contains(confirmed.text(), tt.confirmed) {
					t.Errorf("it did not say %q:\n%s", tt.confirmed, confirmed.text())
				}
				if took := time.Since(began).Truncate(time.Minute); took != tt.took {
					t.Errorf("it took %v; want %v", took, tt.took)
				}
			})
		})
	}
}

func TestTheGateObservesAgain(t *testing.T) {
	pl := found(t)
	s := planned(t, pl, "update-workers")
	before := pl.Problem.Starts[0].State
	before.NLBServesKopsController, before.SpecDNSNone = true, true
	after := before
	effects[s.ID](&after)
	dead := after
	dead.WorkerTemplates = plan.ClassSet(plan.Unresolved)
	for name, tt := range map[string]struct {
		states []plan.State
		err    error
		want   journal.Verdict
	}{
		"applied":                   {[]plan.State{after}, nil, journal.Pass},
		"taken back meanwhile":      {[]plan.State{before}, nil, journal.Fail},
		"seen in one of two ways":   {[]plan.State{before, after}, nil, journal.Unknown},
		"out of sight":              {nil, errors.New("denied"), journal.Unknown},
		"nothing is known of it":    {nil, nil, journal.Unknown},
		"applied, with empty lists": {[]plan.State{dead}, nil, journal.Fail},
	} {
		t.Run(name, func(t *testing.T) {
			w := &fakeCluster{states: []plan.State{before}}
			actions, err := New(Config{Problem: pl.Problem, Observe: w.observe}).Actions(t.Context(), s)
			if err != nil || len(actions) != 1 {
				t.Fatalf("%d actions, %v", len(actions), err)
			}
			w.states, w.err = tt.states, tt.err
			if got, reason := actions[0].Gates[0].Check(t.Context()); got != tt.want {
				t.Errorf("%s: %s; want %s", got, reason, tt.want)
			}
		})
	}
}

func TestAnInterruptedWaitEndsAtOnce(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(7*time.Minute, cancel)
		began := time.Now()
		_, _, _, err := perform(ctx, New(Config{Problem: pl.Problem, Observe: w.observe}), planned(t, pl, "expose"), func(string) {})
		if !errors.Is(err, context.Canceled) || time.Since(began) != 7*time.Minute {
			t.Errorf("error %v after %v; want it cancelled after 7 minutes", err, time.Since(began))
		}
	})
}

func TestAHangingObservationIsAbandonedAndRepeated(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		observations := 0
		observe := func(ctx context.Context) (reconcile.Snapshot, error) {
			if observations++; observations == 3 {
				each(effects["expose"])(w)
				<-ctx.Done() // what is left of the observation would be missing
			}
			return w.observe(ctx)
		}
		began := time.Now()
		_, verdict, reason, err := perform(t.Context(), New(Config{Problem: pl.Problem, Observe: observe}), planned(t, pl, "expose"), func(string) {})
		if err != nil || verdict != journal.Pass {
			t.Errorf("%s: %s, %v; want the step seen", verdict, reason, err)
		}
		if took := time.Since(began); took > 10*time.Minute || observations < 5 {
			t.Errorf("%d looks in %v; want the third abandoned and repeated", observations, took)
		}
	})
}
