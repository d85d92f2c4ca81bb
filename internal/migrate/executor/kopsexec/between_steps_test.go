package kopsexec_test

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// runUpTo runs a plan, and stops it before a step.
func (s *setup) runUpTo(f plan.File, stepID plan.StepID) {
	s.t.Helper()
	stopBefore := func(step plan.Planned) []reconcile.Gate {
		if step.ID != stepID {
			return nil
		}
		return []reconcile.Gate{{Name: "the test goes on", Check: func(context.Context) (journal.Verdict, string) { return journal.Fail, "" }}}
	}
	if r, progress := s.reconcileOnce(f, reconcile.Config{StepGates: stopBefore}, nil); r.StepID != stepID {
		s.t.Fatalf("%+v; want a stop before %s\n%s", r, stepID, progress)
	}
}

func TestARunResumesAfterAutoScalingBetweenSteps(t *testing.T) {
	resize := func(n int) func(*setup, kopstest.FakeAWS) {
		return func(s *setup, p kopstest.FakeAWS) { s.resizeWorkers(p, n) }
	}
	for name, tt := range map[string]struct {
		before plan.StepID
		event  func(*setup, kopstest.FakeAWS)
	}{
		"a worker launches before the canary": {plan.StepCanary, resize(3)},
		"a group scales to zero":              {plan.StepUpdateControlPlane, resize(0)},
		"a group scales to zero and back": {plan.StepCanary, func(s *setup, p kopstest.FakeAWS) {
			s.resizeWorkers(p, 0)
			s.resizeWorkers(p, 2)
		}},
		"a control-plane node is replaced before the approval": {plan.StepRollControlPlane, func(s *setup, p kopstest.FakeAWS) {
			if err := p.Terminate(s.t.Context(), running(s.group("control-plane-a"))[0]); err != nil {
				s.t.Fatal(err)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, p := slowSetup(t, 2)
				f := s.plan(cluster.None)
				s.runUpTo(f, tt.before)
				tt.event(s, p)
				time.Sleep(time.Minute) // the new instances join
				var upToDate []string
				for _, g := range s.see().Cloud.Groups {
					for _, i := range g.Living() {
						if i.Generation == cloud.GenerationNew && (g.Role == cluster.RoleNode || tt.before == plan.StepRollControlPlane) {
							upToDate = append(upToDate, i.ID)
						}
					}
				}
				s.wantDone(f, nil)
				now := slices.Concat(running(s.group("nodes-a")), running(s.group("control-plane-a")))
				if lost := slices.DeleteFunc(upToDate, func(id string) bool { return slices.Contains(now, id) }); len(lost) > 0 {
					t.Errorf("%v were up to date, and were replaced", lost)
				}
				if left := generations(s.see().Cloud)[cloud.GenerationOld]; left > 0 {
					t.Errorf("%d outdated instances are left", left)
				}
			})
		})
	}
}

func TestADryRunNamesTheInstancesThatTheRunReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 3)
		f := s.plan(cluster.None)
		p, err := reconcile.DryRun(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Executor: s.executor(f, nil)}, false)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := p.Headline(f).String(), f.Headline().String(); got != want {
			t.Errorf("the dry run's headline is %q, and the plan's %q", got, want)
		}
		named := map[plan.StepID][]journal.Machine{}
		for _, step := range p.Steps {
			if len(step.Commands)+len(step.Changes) == 0 && step.ID != plan.StepSetNone {
				t.Errorf("step %s has neither commands nor changes", step.ID)
			}
			if len(step.Instances) > 0 {
				named[step.ID] = step.Instances
			}
		}
		s.wantDone(f, nil)
		record, err := runstate.Current(t.Context(), s.store, s.name)
		if err != nil {
			t.Fatal(err)
		}
		m, err := report.FromJournal(f, record.Entries)
		if err != nil {
			t.Fatal(err)
		}
		replaced := map[plan.StepID][]journal.Machine{}
		for _, step := range m.Steps {
			for _, a := range step.Actions {
				if a.Replaces > 0 {
					replaced[step.ID] = append(replaced[step.ID], journal.Machine{Group: a.Group, Name: a.Node})
				}
			}
		}
		inAnyOrder := cmpopts.SortSlices(func(a, b journal.Machine) bool { return a.Name < b.Name })
		if diff := cmp.Diff(replaced, named, inAnyOrder); diff != "" {
			t.Errorf("instances by step (-replaced +named):\n%s", diff)
		}
	})
}

func TestTheApprovalPromptSaysWhatWasVerifiedAndWhatIsNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 6)
		f := s.plan(cluster.None)
		r, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Executor: s.executor(f, func(c *kopsexec.Config) {
			c.JoinWithin, c.DrainWithin = 0, 0
		})})
		if err != nil || r.Prompt == nil {
			t.Fatalf("%+v, %v; want it to wait for approval", r, err)
		}
		anyTime := regexp.MustCompile(`\d\d:\d\d UTC`)
		prompt := strings.ReplaceAll(r.Prompt.Lines(runstate.Commands{Name: s.name}, shell.Line{}).String(), s.name, "atlas.k8s.local")
		for _, want := range []string{
			"Verified     6 workers replaced",
			"cluster validation (step 8, )",
			"the control plane's launch templates are from kOps 1.36 and do not use gossip (step 9, )",
			"a new node would join (step 9, )",
			"step 12 (roll-control-plane): replace 3 control-plane nodes, one at a time",
			"takes about 30 min; no API downtime",
			"Check first  your workloads are healthy",
			"approve atlas.k8s.local --step 12",
			"rollback atlas.k8s.local",
		} {
			if !strings.Contains(anyTime.ReplaceAllString(prompt, ""), want) {
				t.Errorf("the prompt lacks %q:\n%s", want, prompt)
			}
		}
	})
}
