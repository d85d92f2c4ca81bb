package live

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// fourStages returns the configuration of a view with a plan that has all stages.
func fourStages(out io.Writer) Config {
	steps := []plan.Planned{
		{Number: 1, ID: plan.StepExpose, Title: "add port 3988 to the NLB", Cost: plan.Cost{Minutes: 8}},
		{Number: 2, ID: plan.StepUpdateWorkers, Title: "update the workers' launch templates", Cost: plan.Cost{Minutes: 4}},
		{Number: 3, ID: plan.StepRollWorkers, Title: "replace the workers", Cost: plan.Cost{Replaced: 3, Minutes: 15}},
		{Number: 4, ID: plan.StepRollControlPlane, Title: "replace the control plane", NeedsApproval: true, Cost: plan.Cost{Replaced: 3, Minutes: 30}},
		{Number: 5, ID: plan.StepScrub, Title: "delete old launch template versions", NeedsApproval: true, Cost: plan.Cost{Minutes: 2}},
	}
	return Config{
		Out: out, Plan: plan.NewFile(plan.Plan{Problem: planned().Problem, Steps: steps}, nil),
		Stages: []Stage{{"Prepare", steps[:1]}, {"Workers", steps[1:3]}, {"Control plane", steps[3:4]}, {"Clean up", steps[4:]}},
		Keys:   []Key{{Rune: 'p', Label: "pause"}, {Rune: 'h', Label: "approve", ApprovalOnly: true}, {Rune: 'q', Label: "interrupt"}},
	}
}

// startAt starts a migration at one of its steps.
func startAt(v *View, step int) {
	v.Started(runstate.Pass{Number: 1, Direction: journal.Forward, Steps: v.cfg.Plan.Steps, Done: step - 1})
	v.Step(v.cfg.Plan.Steps[step-1])
	v.Estimated(v.cfg.Plan.Steps[step-1], timeLeftAt(v.cfg.Plan, step))
}

// timeLeftAt returns the estimate of a migration that has just begun one of its steps.
func timeLeftAt(f plan.File, step int) runstate.TimeLeft {
	at := runstate.Position{Pass: runstate.Pass{Number: 1, Direction: journal.Forward, Steps: f.Steps, Done: step - 1}}
	_ = at.Apply(f, journal.Entry{Kind: journal.Intent, Step: journal.StepKey(f.Steps[step-1]), Time: time.Now()}) // that is its next step

	return at.Schedule(runstate.Record{Plan: f}, time.Now()).TimeLeft()
}

func replacement(n int) reconcile.Action {
	return reconcile.ReplacementAction(roll.Replacement{Group: "nodes-us-east-1a", ID: fmt.Sprintf("i-0123456789abcdef%d", n)}, false)
}

func shown(v *View, columns int) string {
	return strings.Join(lists.Map(v.model.rows(columns-1, 40, time.Now()), row.String), "\n")
}

func wantShown(t *testing.T, v *View, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if got := shown(v, 80); !strings.Contains(got, text) {
			t.Errorf("%q is missing:\n%s", text, got)
		}
	}
}

func TestNothingIsCutOffFromFortyColumnsOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := New(fourStages(io.Discard))
		startAt(v, 3)
		v.Acting(replacement(1))
		v.Awaiting(roll.Wait{Subject: "roll", What: "node i-0fedcba9876543210 has a system-node-critical pod kube-system/cilium-x7k2p that is not ready", Since: time.Now()})
		v.Measured([]probe.Availability{{Path: probe.LoadBalancer + " 172.20.100.250", Sent: 149000, Failed: 440, Longest: 21960}})
		time.Sleep(74 * time.Minute)
		words := strings.Fields(shown(v, 200))[1:] // after the rule
		for columns := 40; columns <= 160; columns++ {
			got := shown(v, columns)
			if !slices.Equal(strings.Fields(got)[1:], words) || !strings.Contains(got, "1 h 14 min") {
				t.Fatalf("%d columns: a word or a figure is broken:\n%s", columns, got)
			}
			for line := range strings.SplitSeq(got, "\n") {
				if utf8.RuneCountInString(line) >= columns {
					t.Fatalf("%d columns: %q is too wide", columns, line)
				}
			}
		}
	})
}

func TestTheTimeLeftCountsDownToTheEndOfTheStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := New(fourStages(io.Discard))
		startAt(v, 2)
		wantShown(t, v, "About 51 min left", "due in about 19 min.")

		time.Sleep(time.Hour)
		wantShown(t, v, "About 47 min left", "due in about 15 min.")
	})
}

func TestARollCountsItsOwnNodesAndNamesTheLimitInEffect(t *testing.T) {
	v := New(fourStages(io.Discard))
	startAt(v, 3)
	wantShown(t, v, "> Workers: 0 of 3")

	v.Acting(reconcile.Action{ID: runstate.RollID, Roll: &reconcile.Roll{Expected: make([]reconcile.Action, 4)}}) // the autoscaler has added one
	v.Acting(replacement(1))
	v.Outcome(replacement(1), "")
	v.Estimated(plan.Planned{Number: 3, Title: "replace the workers, up to 3 at a time"}, runstate.TimeLeft{})
	wantShown(t, v, "> Workers: 1 of 4", "Step 3 of 5: replace the workers, up to 3 at a time")
}

func TestAResumedRunKeepsItsClockAndItsCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := fourStages(io.Discard)
		step := journal.StepKey(cfg.Plan.Steps[3])
		cfg.Journal = []journal.Entry{
			{Kind: journal.Begun, Time: time.Now().Add(-40 * time.Minute), Detail: []byte(`{"leg":1}`)},
			{Kind: journal.Begun, Time: time.Now().Add(-10 * time.Minute), Detail: []byte(`{"leg":1}`)},
			{Kind: journal.Intent, Step: step, Action: "replace/i-1", Detail: []byte(`{"replaces":1}`)},
			{Kind: journal.Outcome, Step: step, Action: "replace/i-1", Result: runstate.ResultDone},
		}
		v := New(cfg)
		startAt(v, 4)
		wantShown(t, v, "started 40 min ago", " Prepare: done   Workers: done   > Control plane: 1 of 3   Clean up")
	})
}

func TestTheApprovalKeyIsShownOnlyWhileTheRunWaitsForApproval(t *testing.T) {
	v := New(fourStages(io.Discard))
	v.Started(runstate.Pass{Number: 1, Direction: journal.Forward, Steps: v.cfg.Plan.Steps, Done: 3})
	wantShown(t, v, "p pause   q interrupt")
	v.Waiting("step 4 waits for approval", "approve it")
	wantShown(t, v, "! step 4 waits for approval", "p pause   h approve   q interrupt")
}

func TestARollbackHasItsOwnStages(t *testing.T) {
	v := New(fourStages(io.Discard))
	steps := []plan.Planned{{Number: 1, ID: plan.StepRestoreControlPlane}, {Number: 2, ID: plan.StepRollControlPlane}, {Number: 3, ID: plan.StepRollWorkers}, {Number: 4, ID: plan.StepRemovePolicy}}
	v.Started(runstate.Pass{Number: 2, Direction: journal.Back, Steps: steps})
	v.Step(steps[2])
	v.Acting(reconcile.Action{ID: runstate.RollID, Roll: &reconcile.Roll{Expected: make([]reconcile.Action, 2)}})
	wantShown(t, v, "None -> gossip", " Control plane: done   > Workers: 0 of 2   Clean up")
}

func TestProbesCountAsAnsweredOnlyIfTheyWere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := New(fourStages(io.Discard))
		startAt(v, 1)
		wantShown(t, v, "The API has not been probed yet.")
		v.Measured([]probe.Availability{{Path: probe.ByName, Sent: 120, Failed: 3, Longest: 41}})
		wantShown(t, v, "! Probes of the API are failing. The longest gap was 41 ms (name).")
		time.Sleep(2 * time.Minute)
		wantShown(t, v, "! A probe of the API last failed 2 min ago.")
	})
}

func TestTheCountOfProbesGoesOnAfterAnApproval(t *testing.T) {
	cfg := fourStages(io.Discard)
	cfg.Journal = []journal.Entry{{Kind: journal.Ended, Detail: []byte(`{"availability": [{"sent": 1000}]}`)}}
	v := New(cfg)
	startAt(v, 4)
	v.Measured([]probe.Availability{{Sent: 20}})
	wantShown(t, v, "every probe (1,020 so far)")
}

func TestAnInterruptTakesThePlaceOfTheKeysAndTheTimeLeft(t *testing.T) {
	var out strings.Builder
	v := New(fourStages(&out))
	startAt(v, 3)
	v.Interrupted()
	if rows := fmt.Sprint(v.model.rows(80, 24, time.Now())); !strings.Contains(out.String(), "Interrupted: cleaning up, for at most 12 min.") || strings.Contains(rows, "q interrupt") || strings.Contains(rows, "min left") {
		t.Errorf("printed:\n%s\nshown:\n%s", &out, rows)
	}
}

func TestTextIsShortenedBetweenWordsAndFigures(t *testing.T) {
	const text = "gap 22.4 s in 1 h 14 min, 3 of 40 nodes"
	for width, want := range map[int]string{3: "ga…", 8: "gap …", 10: "gap …", 11: "gap 22.4 s…", 22: "gap 22.4 s in …", 32: "gap 22.4 s in 1 h 14 min, …", 39: text} {
		if got := truncate(text, width); got != want {
			t.Errorf("%d columns: %q; want %q", width, got, want)
		}
	}
}
