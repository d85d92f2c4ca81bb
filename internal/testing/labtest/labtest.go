// Package labtest starts labs for tests that carry out plans on them, and sums up the results of their probers.
package labtest

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Up runs muster lab up, with the programs in bin, and stops the lab at the end of the test.
func Up(t *testing.T, bin string, args ...string) labctl.Client {
	t.Helper()
	dir, err := os.MkdirTemp("", "muster-up-") // paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "muster"), append([]string{"lab", "up", "--dir", dir}, args...)...)
	if output, err := cmd.CombinedOutput(); err != nil {
		log, _ := os.ReadFile(filepath.Join(dir, "lab.log"))
		t.Fatalf("lab up: %v\n%s\n%s", err, output, log)
	}
	client := labctl.Client{Dir: dir}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := client.Down(ctx); err != nil {
			t.Errorf("lab down: %v", err)
		}
	})
	return client
}

// Plan returns a plan to none for a manifest, for a lab.
func Plan(t *testing.T, manifest string) plan.File {
	t.Helper()
	data, err := os.ReadFile(manifest)
	if err != nil {
		t.Fatal(err)
	}
	spec, err := cluster.Parse(manifest, data)
	if err != nil {
		t.Fatal(err)
	}
	result, err := plan.Find(t.Context(), problem.FromSpec(spec, kops.Release135, plan.Options{Via: plan.Lab}))
	if err != nil || result.Refused != nil {
		t.Fatalf("no plan: %v, %v", err, result.Refused)
	}
	return plan.NewFile(result, plan.SpecFacts(spec.Name, data, kops.Release135.String()))
}

// Measured is the sum of what all probers of a lab measured, including those of removed workers.
type Measured struct {
	Sent, Failed int                     // on every path
	Balanced     int                     // through local balancers
	BalancedLost int                     // of which failed
	Losses       map[string][]probe.Loss // periods without any working path, by worker
}

// Measure returns the measurements so far. It ends the test if stalls of this machine have spoiled them.
func Measure(t *testing.T, client labctl.Client) Measured {
	t.Helper()
	st, err := client.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m := Measured{Losses: st.Losses}
	all := make(map[string][]probe.Figures)
	maps.Copy(all, st.RemovedWorkers)
	for _, n := range st.Nodes {
		all[n.Name] = n.Probes
	}
	for name, figures := range all {
		for _, f := range figures {
			m.Sent += f.Sent
			m.Failed += f.Failed
			if f.Path == probe.LocalBalancer {
				m.Balanced += f.Sent
				m.BalancedLost += f.Failed
			}
			if f.Failed > 0 {
				t.Logf("%s, path %s: %d of %d probes failed: %s", name, f.Path, f.Failed, f.Sent, f.LastErr)
			}
		}
	}
	if onlyInStalls(st) {
		fixture.Missing(t, "a machine that is not overloaded: probes went unanswered while %s", st.Stalls.Describe(st.Since, time.Now()))
	}
	return m
}

// onlyInStalls reports whether workers lost their paths, and every loss began and ended within reach of a stall.
func onlyInStalls(st labctl.Status) bool {
	for _, losses := range st.Losses {
		for _, l := range losses {
			first, last := probe.Sample{Began: l.Began, Err: l.Err}, probe.Sample{Began: l.Began.Add(l.Lasts), Err: l.Err}
			if l.Lasts == 0 || !st.Stalls.ExplainsProbe(first) || !st.Stalls.ExplainsProbe(last) {
				return false
			}
		}
	}
	return len(st.Losses) > 0
}

// Drive carries out a plan with reconcile.Run, forward or back, and releases each hold. It returns like Run, but never at a
// hold.
func Drive(t *testing.T, ctx context.Context, cfg reconcile.Config) (reconcile.Result, error) {
	t.Helper()
	for range 2 * len(cfg.Plan.Steps) {
		result, err := reconcile.Run(ctx, cfg)
		if err != nil || result.Ended != runstate.EndedWaiting {
			return result, err
		}
		record, err := runstate.Read(ctx, cfg.Store, cfg.Plan.Problem.Cluster, runstate.RunID(cfg.Plan))
		if err != nil {
			return result, err
		}
		st, err := record.Status(lock.State{})
		if err != nil {
			return result, err
		}
		release := runstate.Request{By: "test", At: time.Now()}
		if _, ok, err := runstate.ApproveNext(ctx, cfg.Store, st, release); err != nil || !ok {
			t.Fatalf("held at %s, and no hold to release: %v", result.Step, err)
		}
	}
	t.Fatal("more holds than steps")
	return reconcile.Result{}, nil
}

// Follower is a reconcile.Progress that logs and counts replaced workers. OnStep, if set, is called when a step begins.
type Follower struct {
	T      *testing.T
	OnStep func(plan.Planned)
	Left   map[string]int // workers that left, how often
}

// The methods of reconcile.Progress.

func (f *Follower) Started(l runstate.Pass) {
	f.T.Logf("pass %d, %s, %d steps", l.Number, l.Direction, len(l.Steps))
}
func (f *Follower) Observed(reconcile.Snapshot)   {}
func (f *Follower) Acting(reconcile.Action)       {}
func (f *Follower) Output(line string)            { f.T.Log(line) }
func (f *Follower) Waiting(what, how string)      { f.T.Logf("waits: %s; %s", what, how) }
func (f *Follower) Note(text string)              { f.T.Log(text) }
func (f *Follower) Measured([]probe.Availability) {}

func (f *Follower) Step(s plan.Planned) {
	f.T.Logf("step %d: %s", s.Number, s.Title)
	if f.OnStep != nil {
		f.OnStep(s)
	}
}

func (f *Follower) Gate(node string, g journal.GateResult) {
	if g.Verdict != journal.Pass {
		f.T.Logf("%s: %s: %s: %s", node, g.Name, g.Verdict, g.Reason)
	}
}

func (f *Follower) Outcome(a reconcile.Action, problem string) {
	if problem != "" {
		f.T.Logf("%s: %s", a.ID, problem)
		return
	}
	if strings.HasPrefix(a.ID, "leave ") {
		if f.Left == nil {
			f.Left = make(map[string]int)
		}
		f.Left[a.Node]++
	}
}
