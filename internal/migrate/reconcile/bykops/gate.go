package bykops

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// boolGate is a gate on an observation, which is unknown if observing fails.
func (e *Executor) boolGate(name string, within time.Duration, check func(world) (ok bool, reason string)) reconcile.Gate {
	return e.verdictGate(name, within, func(_ context.Context, w world) (report.Verdict, string) {
		ok, reason := check(w)
		if ok {
			return report.Pass, reason
		}
		return report.Fail, reason
	})
}

// verdictGate is [Executor.boolGate] for a check that may itself be unknown.
func (e *Executor) verdictGate(name string, within time.Duration, check func(context.Context, world) (report.Verdict, string)) reconcile.Gate {
	return reconcile.Gate{Name: name, Within: within, Every: e.Poll, Check: func(ctx context.Context) (report.Verdict, string) {
		seen, bridged, err := e.observe(ctx)
		if err != nil {
			return report.Unknown, err.Error()
		}
		return check(ctx, world{Cluster: seen, bridged: bridged})
	}}
}

// personAction is an action that only a person can do, with a gate that passes once
// they have.
func (e *Executor) personAction(id, what string, check func(world) (bool, string)) reconcile.Action {
	return reconcile.Action{ID: id, What: what, Person: true, Gates: []reconcile.Gate{e.boolGate(what, 0, check)}}
}

// inAllStates evaluates a condition in every state that the cluster may be in: true in
// all is a pass, false in all a fail, anything else unknown.
func (e *Executor) inAllStates(w world, ask func(plan.State) bool) (report.Verdict, string) {
	p, _, err := e.withoutPolicy(w.Cluster).Problem(e.Problem.Options())
	if err != nil {
		return report.Unknown, err.Error()
	}
	yes := 0
	for _, s := range p.Starts {
		if ask(s.State) {
			yes++
		}
	}
	switch yes {
	case len(p.Starts):
		return report.Pass, fmt.Sprintf("in each of %d possible states", len(p.Starts))
	case 0:
		return report.Fail, fmt.Sprintf("in none of %d possible states", len(p.Starts))
	}
	return report.Unknown, fmt.Sprintf("in %d of %d possible states: %s", yes, len(p.Starts), assumed(p))
}

// assumed names an unobserved fact that keeps a verdict unknown.
func assumed(p plan.Problem) string {
	for _, s := range p.Starts {
		if len(s.Assumes) > 0 {
			return "not seen whether " + s.Assumes[0]
		}
	}
	return "not seen"
}

// allReplaced reports whether some roles have no instance of the old generation left, a
// condition for taking away what those need. What waits in a warm pool will be a node, too.
func (w world) allReplaced(roles []cluster.Role) (ok bool, left string) {
	for _, gap := range w.Cloud.Gaps {
		if gap.What == cloud.GapWarmPool {
			return false, "what waits there is not known: " + gap.String()
		}
	}
	for _, role := range roles {
		for _, g := range w.groups(role) {
			for _, i := range g.Living() {
				if isOutdated(i) {
					return false, fmt.Sprintf("%s of %s is of generation %s", i.ID, g.Name, i.Generation)
				}
			}
			if warm := outdatedWarm(g); len(warm) > 0 {
				return false, fmt.Sprintf("%s in the warm pool of %s is of generation %s", warm[0].ID, g.Name, warm[0].Generation)
			}
		}
	}
	return true, ""
}

// ending names an old instance that still runs though its group is ending it: a lifecycle hook gives its node time to drain.
func (w world) ending() string {
	for _, g := range w.Cloud.Groups {
		for _, i := range g.Instances {
			if isOutdated(i) && strings.HasPrefix(i.State, "terminating:") {
				return fmt.Sprintf("%s of %s is ending", i.ID, g.Name)
			}
		}
	}
	return ""
}
