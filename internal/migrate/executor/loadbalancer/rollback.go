package loadbalancer

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// restoreClassic returns the action that takes the edits of make-balancer back.
func (b balancer) restoreClassic(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if left, err := pendingEdits(ctx, b.env, w, s.ID); err != nil || len(left) == 0 && !w.IncludeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "spec", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error { return EditSpec(ctx, b.env, s.ID, logf) },
		Gates: []reconcile.Gate{b.env.BoolGate("spec.api.loadBalancer.class is Classic", time.Minute, func(w step.Snapshot) (bool, string) {
			return w.Spec.HasClassicClass(), "read from the state store"
		})},
	}}, nil
}

// detach returns the action that takes the NLB out of service. An observation then no longer has it.
func (b balancer) detach(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	lb, attached := w.Balancer()
	if !attached && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "detach", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			if err := b.env.RequireReplaced(ctx, logf, cluster.RoleNode); err != nil {
				return err
			}
			if result := b.classicServesGate().Await(ctx); result.Verdict != journal.Pass {
				return errors.New("the NLB stays, because the Classic Load Balancer does not serve the API: " + result.Reason)
			}
			if err := MoveRequests(ctx, b.env, s, logf); err != nil {
				return err
			}
			logf("detaching the target groups of " + lb.Name)
			return b.env.Infrastructure.DetachBalancer(ctx, lb.ID)
		},
		Gates: []reconcile.Gate{b.env.BoolGate("no Auto Scaling group is attached to the NLB", 10*time.Minute, func(w step.Snapshot) (bool, string) {
			if _, attached := w.Balancer(); attached {
				return false, "its targets are still draining"
			}
			return true, "only the Classic Load Balancer serves the API"
		})},
	}}, nil
}

func (b balancer) detachChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return lists.Map(w.GroupsOf(cluster.RoleControlPlane), func(g cloud.Group) reconcile.Change {
		return step.NewChange(reconcile.Update, "Auto Scaling group", g.ID, "detach the NLB's target groups")
	}), nil
}
