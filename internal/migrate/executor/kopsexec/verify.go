package kopsexec

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

var _ reconcile.Verifier = (*Executor)(nil)

// Verify rebuilds a step's actions that began but never passed their checks, to check them again. They keep Abort.
func (e *Executor) Verify(ctx context.Context, s plan.Planned, begun []reconcile.UnverifiedAction) (all []reconcile.Action, err error) {
	e.invalidateCachedSnapshot() // the actions may be cleaned up
	w, err := e.observe(ctx)
	if err != nil {
		return nil, err
	}
	w.includeDone = true
	rolling := false
	for _, b := range begun {
		if isRollAction(s, b) {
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
	// A roll with nothing left to replace still waits until the last replacement works. That needs its instance first.
	if rolling && !slices.ContainsFunc(w.groups(s.ID.Replaces()), func(g cloud.Group) bool { return e.needsRefill(w, g) }) {
		all = append(all, e.rollingReplacementAction(s, nil))
	}
	return all, nil
}

// isRollAction reports whether an action is a roll or a part of one. Journals of earlier releases have other kinds than today's.
func isRollAction(s plan.Planned, b reconcile.UnverifiedAction) bool {
	kind, _, _ := strings.Cut(b.ID, "/")
	return s.ID.Replaces() != "" && slices.Contains([]string{reconcile.RollID, "replace", "join", "delete", "warm-pool"}, kind)
}

// rebuildAction reconstructs an action that the journal shows as started, so that its gates can be checked.
func (e *Executor) rebuildAction(ctx context.Context, w snapshot, s plan.Planned, b reconcile.UnverifiedAction) (reconcile.Action, error) {
	if e.Terraform != nil && b.ID == waitedForOperator {
		return reconcile.Action{ID: b.ID}, nil // the step's own actions follow, with their gates
	}
	kind, id, _ := strings.Cut(b.ID, "/")
	g, _ := w.groupByName(b.Group)
	switch kind {
	case "refill":
		return e.createMissingInstancesAction(w, g), nil
	case "by-hand":
		g.Name = id
		return e.manualNodeReplacementAction(g, ""), nil
	case "classic":
		return e.deleteClassicLoadBalancerAction(id), nil
	}
	actions, err := e.steps()[s.ID](ctx, w, s)
	if err != nil {
		return reconcile.Action{}, err
	}
	n := slices.IndexFunc(actions, func(a reconcile.Action) bool { return a.ID == b.ID })
	if n < 0 {
		return reconcile.Action{}, fmt.Errorf("action %s was started by another version of Muster; resume with that version", b.ID)
	}
	return actions[n], nil
}
