package reconcile

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

type advisingExecutor struct{ Executor }

func (advisingExecutor) AdviseApproval(_ context.Context, s plan.Planned) []string {
	return []string{"advice on " + string(s.ID)}
}

// addCheck gives the actions of steps a check that passes.
func (s *setup) addCheck(names map[plan.StepID]string) {
	s.executor.hook = func(step plan.StepID, a *Action) {
		a.Gates = nil
		if name, ok := names[step]; ok {
			a.Gates = []Gate{answers(name, 0, func() (journal.Verdict, string) { return journal.Pass, "" })}
		}
	}
}

func TestApprovalPromptListsVerifiedChecksNextStepAndCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSetup()
		s.addCheck(map[plan.StepID]string{
			plan.StepAddPolicy: "the policy exists", plan.StepRollWorkers: "the node is Ready", plan.StepUpdateControlPlane: "a new node would join",
		})
		s.cfg.Executor = advisingExecutor{s.cfg.Executor}
		r := s.run(t)
		if r.Ended != runstate.EndedWaiting || r.Prompt == nil {
			t.Fatalf("ended %+v; want a prompt", r)
		}
		want := strings.Join([]string{
			"  Verified     4 workers replaced",
			"               the node is Ready (step 8, 00:00 UTC)",
			"               a new node would join (step 10, 00:00 UTC)",
			"  Next         step 12 (roll-control-plane): replace 3 control-plane nodes, one at a time",
			"               " + s.plan.Steps[11].Why,
			"               takes about 30 min; no API downtime",
			"  Check first  your workloads are healthy",
			"               the cluster validates: kops-" + kops.MigrationRelease.LatestVersion() + " validate cluster --name atlas",
			"               advice on roll-control-plane (at 00:00 UTC)",
			"  Time left    about 31 min, plus up to 15 min for a backup of etcd",
			"  Rollback     A rollback now takes about 27 min and replaces 4 workers, without API downtime. After this step, it also replaces 3 control-plane nodes.",
			"  Meanwhile    Do not run kops update or your pipelines until the run has ended.",
			"",
			"  approve      muster approve atlas --step 12",
			"  then resume  RESUME",
			"  roll back    dry run: muster rollback atlas",
		}, "\n")
		if diff := cmp.Diff(want, r.Prompt.Lines(runstate.Commands{Name: "atlas"}, shell.Command("RESUME")).String()); diff != "" {
			t.Errorf("prompt (-want +got):\n%s", diff)
		}
		later, _ := s.record(t).ApprovalPrompt()
		if diff := cmp.Diff(want, later.Lines(runstate.Commands{Name: "atlas"}, shell.Command("RESUME")).String()); diff != "" {
			t.Errorf("prompt from the state store alone (-want +got):\n%s", diff)
		}

		s.updateControl(t, func(c *runstate.Control) { c.Approve(1, s.plan.Steps[r.StepNumber-1], runstate.Request{By: "ann"}) })
		if p, ok := s.record(t).ApprovalPrompt(); ok {
			t.Errorf("an approved step has the prompt %+v", p)
		}
		last := s.run(t).Prompt
		if text := last.Lines(runstate.Commands{Name: "atlas"}, shell.Line{}).String(); !last.NoRollback || last.Replaced != (runstate.NodeCount{Workers: 4, ControlPlane: 3}) ||
			!strings.Contains(text, "no rollback afterwards") || !strings.Contains(text, "roll back  ") || strings.Contains(text, "resume") {
			t.Errorf("the last prompt is\n%s\nwant all nodes, the last chance to roll back, and no resume", text)
		}
	})
}

type waitingProgress struct {
	noProgress
	how chan string
}

func (p waitingProgress) Waiting(_, how string) { p.how <- how }

func TestARunThatWaitsShowsThePrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, shown := newSetup(), waitingProgress{how: make(chan string, 1)}
		s.cfg.Wait, s.cfg.Progress = true, shown
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if r, _ := Run(ctx, s.cfg); r.Ended != runstate.EndedInterrupted {
			t.Fatalf("ended %+v; want it to wait until it is interrupted", r)
		}
		p, _ := s.record(t).ApprovalPrompt()
		if diff := cmp.Diff(p.Lines(runstate.Commands{Name: "atlas.k8s.local"}, shell.Line{}).String(), <-shown.how); diff != "" {
			t.Errorf("shown (-want +got):\n%s", diff)
		}
	})
}

func TestStopDescribesClusterState(t *testing.T) {
	for step, want := range map[plan.StepID][]string{
		plan.StepExpose: {"0 of 13 steps done; step 1 is unfinished", "no node replaced so far"},
		plan.StepUpdateWorkers: {
			"5 of 13 steps done; step 6 is unfinished", "no node replaced so far",
			"temporary changes not removed yet: keep-dns-controller, add-policy", runstate.UpdateIncomplete.String(),
		},
		plan.StepRollControlPlane: {
			"11 of 13 steps done; step 12 is unfinished", "4 workers replaced so far", "unfinished replacements: cp-1 (may still be cordoned)", runstate.ControlPlaneDegraded.String(),
		},
		plan.StepScrub: {"12 of 13 steps done; step 13 is unfinished", "4 workers and 3 control-plane nodes replaced so far"},
	} {
		t.Run(string(step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSetup()
				s.release(t)
				s.during(step, func(a *Action) {
					a.Gates = []Gate{answers("it works", 0, func() (journal.Verdict, string) { return journal.Fail, "no" })}
				})
				r := s.run(t)
				if diff := cmp.Diff(want, r.State); diff != "" {
					t.Errorf("state (-want +got):\n%s", diff)
				}
				number := 1 + slices.IndexFunc(s.plan.Steps, func(p plan.Planned) bool { return p.ID == step })
				if r.StepID != step || r.StepNumber != number {
					t.Errorf("stopped in step %d (%s), want %d (%s)", r.StepNumber, r.StepID, number, step)
				}
				s.cfg.Direction = journal.Back
				p, err := DryRun(t.Context(), s.cfg, false)
				if err != nil || r.CanRollBack != (p.Refused == "") {
					t.Errorf("the stop offers a rollback: %v; its dry run is refused: %q, %v", r.CanRollBack, p.Refused, err)
				}
			})
		})
	}
}
