package kopsexec

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// AllChecks returns the checks of a step, including those of actions that have nothing to do now.
func (e *Executor) AllChecks(ctx context.Context, s plan.Planned) (all []reconcile.Gate, err error) {
	w, err := e.env.ObserveOrReuse(ctx)
	if err != nil {
		return nil, err
	}
	if _, ok := e.steps[s.ID]; !ok {
		return nil, fmt.Errorf("this executor has no step %s", s.ID)
	}
	w.IncludeDone = true
	actions, err := e.stepOf(s).ListActions(ctx, w, s)
	for _, a := range actions {
		all = append(all, a.Gates...)
	}
	return all, err
}
