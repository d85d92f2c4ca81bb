package kopsexec

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Verify rebuilds a step's actions that began but never passed their checks, to check them again. They keep Abort.
func (e *Executor) Verify(ctx context.Context, s plan.Planned, begun []reconcile.UnverifiedAction) (all []reconcile.Action, err error) {
	e.env.InvalidateSnapshot() // the actions may be cleaned up
	w, err := e.env.Observe(ctx)
	if err != nil {
		return nil, err
	}

	w.IncludeDone = true
	rolling := false
	for _, b := range begun {
		if replace.IsRollAction(s, b) {
			rolling = true
			continue
		}

		a, err := e.rebuildAction(ctx, w, s, b)
		if err != nil {
			return nil, fmt.Errorf("step %s: %w", s.ID, err)
		}

		a.What, a.Do = b.What, nil
		all = append(all, a)
	}

	if rolling {
		all = append(all, e.replacer.RebuildRoll(w, s)...)
	}

	return all, nil
}

// rebuildAction reconstructs an action that the journal shows as started, so that its gates can be checked.
func (e *Executor) rebuildAction(ctx context.Context, w step.Snapshot, s plan.Planned, b reconcile.UnverifiedAction) (reconcile.Action, error) {
	if e.env.ViaTerraform() && b.ID == terraformexec.WaitedForOperator {
		return reconcile.Action{ID: b.ID}, nil // the step's own actions follow, with their gates
	}
	if b.ID == keptedits.AfterStepID || b.ID == keptedits.AtEndID {
		return reconcile.Action{ID: b.ID}, nil
	}
	if a, ok := e.replacer.Rebuild(w, s, b); ok {
		return a, nil
	}

	if name, ok := strings.CutPrefix(b.ID, "classic/"); ok {
		return loadbalancer.DeleteClassicAction(e.env, s, name), nil
	}

	actions, err := e.stepOf(s).ListActions(ctx, w, s)
	if err != nil {
		return reconcile.Action{}, err
	}

	n := slices.IndexFunc(actions, func(a reconcile.Action) bool { return a.ID == b.ID })
	if n < 0 {
		return reconcile.Action{}, fmt.Errorf("action %s was started by another version of Muster; resume with that version", b.ID)
	}

	return actions[n], nil
}
