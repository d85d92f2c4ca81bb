package kopsexec_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// auditingTrace is a trace that audits the cluster before each action of a run.
type auditingTrace struct {
	*trace
	s *setup
	// known are the IDs of the warnings before the run, and of those that were reported since.
	known []string
	step  plan.Planned
}

// audit returns the report of the verdict, without the search for a plan.
func (a *auditingTrace) audit() audit.Report {
	v, err := verdict.Of(a.t.Context(), a.s.see(), verdict.Options{
		NoProbes: true, Contexts: verdict.NoContext, Ask: plan.Options{CreateBalancer: a.s.create},
		Find: func(context.Context, plan.Problem) (plan.Plan, error) { return plan.Plan{}, nil },
	})
	if err != nil {
		a.t.Fatal(err)
	}
	return v.Report
}

// wantNothingNew fails the test for each blocker, and for each warning that the cluster did not have before.
func (a *auditingTrace) wantNothingNew(when string, r audit.Report) {
	sorted := audit.Sort(r.Findings)
	for _, f := range slices.Concat(sorted.Blockers, sorted.Warnings) {
		if !slices.Contains(a.known, f.ID) {
			a.t.Errorf("%s: %s", when, f.Summary(r.Cluster))
			a.known = append(a.known, f.ID)
		}
	}
}

func (a *auditingTrace) Step(s plan.Planned) { a.step = s }

func (a *auditingTrace) Acting(reconcile.Action) {
	r := a.audit()
	if r.Run == nil || a.step.Reverts && !r.Run.Rollback || !r.Run.Rollback && r.Run.Step != a.step.Number {
		a.t.Errorf("in step %d, %s, the verdict is: %s", a.step.Number, a.step.ID, r.Verdict())
	}
	a.wantNothingNew("in step "+string(a.step.ID), r)
}

// The run goes up to its last step that can be undone, and back.
func TestARunCausesNoFindingThatAsksForAction(t *testing.T) {
	for _, shape := range shapes[:2] {
		t.Run(shape.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, p := fakeSetup(t, shape.change, shape.spec)
				s.create = shape.by != nil
				f := s.plan(cluster.None)
				s.release(f)
				a := &auditingTrace{trace: &trace{t: t}, s: s}
				for _, warning := range audit.Sort(a.audit().Findings).Warnings {
					a.known = append(a.known, warning.ID)
				}
				if shape.spec == classicSpec {
					a.known = append(a.known, "MU601") // which says that the last step deletes it
				}
				c := reconcile.Config{Plan: f, Store: s.store, Owner: "test", Progress: a, Executor: s.executor(f, s.killable(&killtest.Fuse{}))}
				c.Gates = s.until(f, f.Headline().RollbackUntil)
				r, err := reconcile.Run(t.Context(), c)
				if err == nil && shape.by != nil && shape.by(s, p)(r) {
					_, err = reconcile.Run(t.Context(), c)
				}
				if err != nil || a.step.Number < f.Headline().RollbackUntil {
					t.Fatalf("the run ended in step %d: %v\n%s", a.step.Number, err, a)
				}
				c.Gates, c.Direction = nil, journal.Back
				if r, err = reconcile.Run(t.Context(), c); err != nil || r.Ended != runstate.EndedRolledBack {
					t.Fatalf("the rollback ended %+v: %v\n%s", r, err, a)
				}
				after := a.audit()
				if a.wantNothingNew("after the rollback", after); after.Run != nil {
					t.Errorf("after the rollback: %s", after.Verdict())
				}
			})
		})
	}
}
