package kopsexec

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// boolGate returns a check that passes if check accepts a new snapshot of the cluster; unknown if observing fails.
func (e *Executor) boolGate(name string, within time.Duration, check func(snapshot) (ok bool, reason string)) reconcile.Gate {
	return e.verdictGate(name, within, func(_ context.Context, w snapshot) (journal.Verdict, string) {
		ok, reason := check(w)
		if ok {
			return journal.Pass, reason
		}
		return journal.Fail, reason
	})
}

// verdictGate returns a polled check with check's verdict on a new snapshot of the cluster; unknown if observing fails.
func (e *Executor) verdictGate(name string, within time.Duration, check func(context.Context, snapshot) (journal.Verdict, string)) reconcile.Gate {
	return reconcile.Gate{Name: name, Within: within, Every: e.Poll, Check: func(ctx context.Context) (journal.Verdict, string) {
		w, err := e.observe(ctx)
		if err != nil {
			return journal.Unknown, err.Error()
		}
		return check(ctx, w)
	}}
}

// manualAction returns an action for the operator, with a gate that passes once it is done.
func (e *Executor) manualAction(id, what, checkName string, check func(snapshot) (bool, string)) reconcile.Action {
	return reconcile.Action{ID: id, What: what, Manual: true, Gates: []reconcile.Gate{e.boolGate(checkName, 0, check)}}
}

// inAllStates evaluates a condition in every state that the cluster may be in. It passes if the condition is true in
// all, fails if it is false in all, and is otherwise unknown. Only unknown comes with a reason.
func (e *Executor) inAllStates(w snapshot, ask func(plan.State) bool) (journal.Verdict, string) {
	p, _, err := e.withoutPolicy(w.Cluster).Problem(e.Problem.Options())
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

// stateCheck returns a check that ask holds in every possible state of the cluster. passed and failed are its reasons.
func (e *Executor) stateCheck(ask func(plan.State) bool, passed, failed string) func(context.Context, snapshot) (journal.Verdict, string) {
	return func(_ context.Context, w snapshot) (journal.Verdict, string) {
		switch v, why := e.inAllStates(w, ask); v {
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

// describeOutdatedInstanceLeft names an outdated instance of the roles; empty if none is left, which must be so before
// anything that those need is removed. Warm pool instances count, since they will become nodes.
func (w snapshot) describeOutdatedInstanceLeft(roles []cluster.Role) string {
	for _, gap := range w.Cloud.Gaps {
		if gap.What == cloud.GapWarmPool {
			return "the instances of a warm pool are unknown: " + gap.String()
		}
	}
	for _, role := range roles {
		for _, g := range w.groups(role) {
			for _, i := range g.Living() {
				if isOutdated(i) {
					return fmt.Sprintf("%s of %s %s", i.ID, g.Name, describeOutdated(i))
				}
			}
			if warm := outdatedWarmPoolInstances(g); len(warm) > 0 {
				return fmt.Sprintf("%s in the warm pool of %s %s", warm[0].ID, g.Name, describeOutdated(warm[0]))
			}
		}
	}
	return ""
}

// describeTerminating names an outdated instance that is still terminating, as when a lifecycle hook gives its node
// time to drain. It returns "" if there is none.
func (w snapshot) describeTerminating() string {
	for _, g := range w.Cloud.Groups {
		for _, i := range g.Instances {
			if isOutdated(i) && strings.HasPrefix(i.State, "terminating:") {
				return fmt.Sprintf("%s of %s is still terminating", i.ID, g.Name)
			}
		}
	}
	return ""
}
