package manualexec

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// ticking measures once a second, and always gets an answer.
type ticking struct{}

func (ticking) Name() string { return "operator" }

func (ticking) Watch(ctx context.Context, sink func(probe.Path, probe.Sample)) error {
	for {
		sink(probe.LoadBalancer, probe.Sample{Path: probe.LoadBalancer, Began: time.Now()})
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

// An end-to-end run: the operator takes 15 minutes for each step and forgets one once, approves steps, and gets a
// report.
func TestAManualMigrationIsCompletedAndReported(t *testing.T) {
	pl := found(t)
	file := plan.NewFile(pl, nil)
	synctest.Test(t, func(t *testing.T) {
		var (
			st        mem.Store
			w         = &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}, nodes: machines(pl.Problem)}
			ended     []string
			confirmed []plan.StepID // what was confirmed
			forgets   = plan.StepUpdateControlPlane
		)
		run := func() reconcile.Result {
			// A new process: it knows nothing but what is in the store.
			e := &handoff{Executor: New(Config{Problem: pl.Problem, Observe: w.observe, Confirmed: confirmed})}
			e.began = func(id plan.StepID) {
				if do := effects[id]; do != nil && id != forgets {
					time.AfterFunc(15*time.Minute, func() {
						w.change(each(do))
						w.change(func(w *fakeCluster) { w.renew(rolls[id]) })
					})
				}
			}
			r, err := reconcile.Run(t.Context(), reconcile.Config{Plan: file, Store: &st, Executor: e, Owner: "ada@laptop", BinaryVersion: "1.0.0", ProbeSources: []probe.ProbeSource{ticking{}}})
			if err != nil {
				t.Fatal(err)
			}
			ended = append(ended, r.Ended)
			return r
		}
		for range 10 {
			switch r := run(); r.Ended {
			case runstate.EndedWaiting:
				if id, ok := strings.CutPrefix(r.Confirm, "--confirmed "); ok {
					if want := "waiting for you: test the NLB from workers: Muster cannot see the result of this step, and you have not confirmed it yet"; id != "prove" || r.Why != want || len(confirmed) > 0 {
						t.Fatalf("asked for %q: %s; want %s", r.Confirm, r.Why, want)
					}
					confirmed = append(confirmed, plan.StepID(id))
					continue
				}
				record, err := runstate.Current(t.Context(), &st, pl.Problem.Cluster)
				if err != nil {
					t.Fatal(err)
				}
				status, err := record.Status(lock.State{})
				if err != nil {
					t.Fatal(err)
				}
				if _, ok, err := runstate.ApproveNext(t.Context(), &st, status, runstate.Request{By: "bob@desk", At: time.Now()}); !ok || err != nil {
					t.Fatalf("no hold to release: %v", err)
				}
				continue
			case runstate.EndedStopped:
				if forgets == "" {
					t.Fatalf("stopped: %s %v", r.Why, r.Changed)
				}
				forgets = ""
				continue
			case runstate.EndedDone:
			default:
				t.Fatalf("ended %+v", r)
			}
			break
		}
		if len(confirmed) == 0 {
			t.Error("a step that no look shows was done without a word of the operator's")
		}
		record, err := runstate.Current(t.Context(), &st, pl.Problem.Cluster)
		if err != nil {
			t.Fatal(err)
		}
		m, err := report.FromJournal(record.Plan, record.Entries)
		if err != nil {
			t.Fatal(err)
		}
		if m.Verdict != journal.Pass || len(m.Runs) != len(ended) {
			t.Errorf("%s (%s) after %d runs; want pass after %d: %q\n%s", m.Verdict, m.Why, len(m.Runs), len(ended), ended, m.Text())
		}
		// One worker is the canary, one goes with the autoscaler, and two more and
		// three control-plane nodes are replaced by hand.
		if r := m.Replacements; r.Workers != 3 || r.ControlPlane != 3 || r.Total != 6 || r.MaxPerWorker != 1 {
			t.Errorf("%d workers and %d control-plane nodes replaced, %d in all, at most %d a worker; want 3, 3, 6 and 1", r.Workers, r.ControlPlane, r.Total, r.MaxPerWorker)
		}
		for _, a := range m.Availability {
			if a.Sent < 3600 || a.Failed != 0 {
				t.Errorf("%s from %s: %d sent, %d failed; want some hours of one a second", a.Path, a.ProbeSource, a.Sent, a.Failed)
			}
		}
		if len(m.Availability) != 1 {
			t.Errorf("%d routes measured; want 1", len(m.Availability))
		}
	})
}

// rolls simulates which of the original machines a manual step replaces, and one worker that is removed permanently
// meanwhile.
var rolls = map[plan.StepID][]string{
	"canary":             {"w1"},
	"roll-workers":       {"w2", "w3", "-w4"},
	"roll-control-plane": {"c1", "c2", "c3"},
}

// renew replaces machines; one with a dash only goes.
func (w *fakeCluster) renew(names []string) {
	for _, name := range names {
		old, only := strings.CutPrefix(name, "-")
		i := slices.IndexFunc(w.nodes, func(n journal.Machine) bool { return n.Name == old })
		if only {
			w.nodes = slices.Delete(w.nodes, i, i+1)
		} else {
			w.nodes[i].Name = "new-" + old
		}
	}
}

// machines are three control-plane nodes and four workers, in groups of a plan.
func machines(p plan.Problem) (all []journal.Machine) {
	add := func(role cluster.Role, prefix string, n int) {
		i := slices.IndexFunc(p.Groups, func(g plan.Group) bool { return g.Role == role })
		for k := 1; k <= n; k++ {
			all = append(all, journal.Machine{Group: p.Groups[i].Name, Name: fmt.Sprint(prefix, k)})
		}
	}
	add(cluster.RoleControlPlane, "c", 3)
	add(cluster.RoleNode, "w", 4)
	return all
}

// handoff tells the test when a person is asked for something.
type handoff struct {
	*Executor
	began func(id plan.StepID)
}

func (h *handoff) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	actions, err := h.Executor.Actions(ctx, s)
	for i := range actions {
		do := actions[i].Do
		actions[i].Do = func(ctx context.Context, logf func(string)) error {
			h.began(s.ID)
			return do(ctx, logf)
		}
	}
	return actions, err
}
