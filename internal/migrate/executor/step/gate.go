package step

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// BoolGate returns a check that passes if check accepts a new snapshot of the cluster; unknown if observing fails.
func (e *Env) BoolGate(name string, within time.Duration, check func(Snapshot) (ok bool, reason string)) reconcile.Gate {
	return e.VerdictGate(name, within, func(_ context.Context, w Snapshot) (journal.Verdict, string) {
		ok, reason := check(w)
		if ok {
			return journal.Pass, reason
		}
		return journal.Fail, reason
	})
}

// VerdictGate returns a polled check with check's verdict on a new snapshot of the cluster; unknown if observing fails.
func (e *Env) VerdictGate(name string, within time.Duration, check func(context.Context, Snapshot) (journal.Verdict, string)) reconcile.Gate {
	return reconcile.Gate{Name: name, Within: within, Every: e.Poll, Check: func(ctx context.Context) (journal.Verdict, string) {
		w, err := e.Observe(ctx)
		if err != nil {
			return reconcile.Undecided(err)
		}
		return check(ctx, w)
	}}
}

// NewNodesJoinGate returns the check after each update. It covers every instance group, because kOps rewrites all IAM roles whichever
// groups an update is limited to.
func (e *Env) NewNodesJoinGate() reconcile.Gate {
	g := e.VerdictGate("a new node would join", 5*time.Minute, func(ctx context.Context, w Snapshot) (journal.Verdict, string) { return w.CheckNewNodesJoin(ctx) })
	g.NeedsAPI = true
	return g
}

// ManualAction returns an action for the operator, with a gate that passes once it is done.
func (e *Env) ManualAction(id, what, checkName string, check func(Snapshot) (bool, string)) reconcile.Action {
	return reconcile.Action{ID: id, What: what, Manual: true, Gates: []reconcile.Gate{e.BoolGate(checkName, 0, check)}}
}

// InAllStates evaluates a condition in every state that the cluster may be in. It passes if the condition is true in
// all, fails if it is false in all, and is otherwise unknown. Only unknown comes with a reason.
func (e *Env) InAllStates(w Snapshot, ask func(plan.State) bool) (journal.Verdict, string) {
	p, _, err := e.ProblemOf(w)
	if err != nil {
		return journal.Unknown, err.Error()
	}
	yes := 0
	for _, s := range p.Starts {
		if ask(s.State) {
			yes++
		}
	}
	switch yes {
	case len(p.Starts):
		return journal.Pass, ""
	case 0:
		return journal.Fail, ""
	}
	return journal.Unknown, unknownReason(p)
}

// StateCheck returns a check that ask holds in every possible state of the cluster. passed and failed are its reasons.
func (e *Env) StateCheck(ask func(plan.State) bool, passed, failed string) func(context.Context, Snapshot) (journal.Verdict, string) {
	return func(_ context.Context, w Snapshot) (journal.Verdict, string) {
		switch v, why := e.InAllStates(w, ask); v {
		case journal.Pass:
			return v, passed
		case journal.Fail:
			return v, failed
		default:
			return v, why
		}
	}
}

// unknownReason names an unobserved fact that keeps a verdict unknown.
func unknownReason(p plan.Problem) string {
	for _, s := range p.Starts {
		if len(s.Assumes) > 0 {
			return "could not observe whether " + s.Assumes[0]
		}
	}
	return "part of the cluster could not be observed"
}
