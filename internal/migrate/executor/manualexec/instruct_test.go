package manualexec

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Plans of earlier releases have lists of targets that leave resources out.
func TestTheCommandsStoredInAPlanAreNotPrinted(t *testing.T) {
	pl := found(t)
	s := planned(t, pl, plan.StepRemoveDNSController)
	s.How = []string{"terraform apply -target=aws_s3_object.addons-bootstrap"}
	var confirmed script
	New(Config{Problem: pl.Problem, Workspace: func() plan.Workspace { return plan.Workspace{Dir: "my infra"} }}).stepTask(s).print(confirmed.log)
	if text := confirmed.text(); strings.Contains(text, s.How[0]) || !strings.Contains(text, "muster terraform targets --name "+pl.Problem.Cluster+" --target-dir 'my infra'") {
		t.Errorf("it says:\n%s", text)
	}
}

func TestADryRunHasTheCommandsThatTheRunPrints(t *testing.T) {
	pl := found(t)
	w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}, nodes: machines(pl.Problem)}
	e := New(Config{Problem: pl.Problem, Observe: w.observe, Workspace: func() plan.Workspace {
		return plan.Workspace{Dir: "my infra", KopsBinary: "./kops-1.36"}
	}})
	p, err := reconcile.DryRun(t.Context(), reconcile.Config{Plan: plan.NewFile(pl, nil), Store: &mem.Store{}, Executor: e, Owner: "test"}, true)
	if err != nil || len(p.Steps) != len(pl.Steps) {
		t.Fatalf("%+v, %v", p, err)
	}
	for n, s := range p.Steps {
		var confirmed script
		e.stepTask(pl.Steps[n]).print(confirmed.log)
		if n == len(p.Steps)-1 {
			confirmed.log("  # If needed, replace the nodes that kOps still lists.")
			confirmed.log("  ./kops-1.36 rolling-update cluster --name atlas.k8s.local --yes")
		}
		if got, want := "  "+strings.Join(s.Commands, "\n  "), strings.Join(confirmed.lines[2:], "\n"); got != want {
			t.Errorf("step %s: the dry run has\n%s\nand the run prints\n%s", s.ID, got, want)
		}
		for _, a := range s.Actions {
			for _, g := range a.Gates {
				if g.Verdict == journal.Pass {
					t.Errorf("step %s: %q passes on an untouched cluster", s.ID, g.Name)
				}
			}
		}
	}
}

func TestAConfirmedStepIsNotAskedForAgain(t *testing.T) {
	pl := found(t)
	prove := planned(t, pl, plan.StepProve)
	var first, second script
	_, verdict, _, err := perform(t.Context(), New(Config{Problem: pl.Problem}), prove, first.log)
	if err != nil || verdict != journal.Unknown || !strings.Contains(first.text(), strings.Join(prove.How, "\n  ")) {
		t.Errorf("%s, %v; want the step's commands:\n%s", verdict, err, first.text())
	}
	_, verdict, _, err = perform(t.Context(), New(Config{Problem: pl.Problem, Confirmed: []plan.StepID{prove.ID}}), prove, second.log)
	if err != nil || verdict != journal.Pass || second.text() != "" {
		t.Errorf("once confirmed: %s, %v; want a pass without commands:\n%s", verdict, err, second.text())
	}
}

func TestAnApplyThatFailedHalfWayIsWaitedFor(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		for _, id := range []plan.StepID{plan.StepSetNone, plan.StepUpdateWorkers, plan.StepUpdateControlPlane} {
			w.change(each(effects[id]))
		}
		complete := time.Now().Add(20 * time.Minute)
		nodesJoin := func(context.Context) string {
			if time.Now().Before(complete) {
				return "kops-channels.yaml is missing"
			}
			return ""
		}
		var confirmed script
		e := New(Config{Problem: pl.Problem, Observe: w.observe, NodesJoin: nodesJoin, Workspace: func() plan.Workspace { return plan.Workspace{Dir: "nowhere"} }})
		_, verdict, reason, err := perform(t.Context(), e, planned(t, pl, plan.StepUpdateControlPlane), confirmed.log)
		if err != nil || verdict != journal.Pass || time.Now().Before(complete) {
			t.Errorf("%s at %v: %s, %v; want a pass at %v", verdict, time.Now(), reason, err, complete)
		}
		for _, want := range []string{"a new node would join (kops-channels.yaml is missing)", "do not apply "} {
			if !strings.Contains(confirmed.text(), want) {
				t.Errorf("no %q in:\n%s", want, confirmed.text())
			}
		}
	})
}

func TestACanaryThatNeverJoinsStopsTheRun(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		for _, id := range []plan.StepID{plan.StepUpdateWorkers, plan.StepCanary} {
			w.change(each(effects[id]))
		}
		e := New(Config{Problem: pl.Problem, Observe: w.observe, NodesReady: func(context.Context) string { return "i-1 has not joined" }})
		_, _, _, err := perform(t.Context(), e, planned(t, pl, plan.StepCanary), func(string) {})
		if err == nil || !strings.Contains(err.Error(), "still missing: every new node is Ready (i-1 has not joined)") {
			t.Errorf("error %v", err)
		}
	})
}

func TestAStepIsNotDoneIfItHasBrokenSomethingElse(t *testing.T) {
	pl := found(t)
	synctest.Test(t, func(t *testing.T) {
		w := &fakeCluster{states: []plan.State{pl.Problem.Starts[0].State}}
		w.change(each(effects[plan.StepExpose]))

		e := New(Config{Problem: pl.Problem, Observe: w.observe, StillWorks: func(context.Context) string { return "port 443 is closed" }})
		_, _, _, err := perform(t.Context(), e, planned(t, pl, plan.StepExpose), func(string) {})
		if err == nil || !strings.Contains(err.Error(), "still missing: the cluster still works (port 443 is closed)") {
			t.Errorf("error %v", err)
		}
	})
}
