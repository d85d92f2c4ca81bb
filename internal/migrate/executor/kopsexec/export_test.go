package kopsexec

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// AllChecks returns the checks of a step, including those of actions that have nothing to do now.
func (e *Executor) AllChecks(ctx context.Context, s plan.Planned) (all []reconcile.Gate, err error) {
	w, err := e.observeOrReuse(ctx)
	if err != nil {
		return nil, err
	}
	w.includeDone = true
	actions, err := e.steps()[s.ID](ctx, w, s)
	for _, a := range actions {
		all = append(all, a.Gates...)
	}
	return all, err
}
