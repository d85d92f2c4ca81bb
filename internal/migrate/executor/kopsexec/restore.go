package kopsexec

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// restoreTemplates returns the update of a rollback: the kOps that created the cluster applies
// the original spec.
func (up updater) restoreTemplates(role cluster.Role) step.ActionsFunc {
	return func(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
		if up.isDone(w, s) {
			return nil, nil
		}

		updates := up.restoringUpdates(s)
		check := "the workers' launch templates use the original DNS mode"
		if role == cluster.RoleControlPlane {
			check = "the control plane's launch templates use the original DNS mode"
		}

		return []reconcile.Action{{
			ID: "restore", What: s.Title, Timeout: step.UpdateTimeout,
			Commands: lists.Map(updates, func(u kopsupdate.Update) string { return up.env.OldKopsCommand(u.Args()).String() }),
			Do: func(ctx context.Context, logf func(string)) error {
				for _, u := range updates {
					if err := u.Run(ctx, logf); err != nil {
						return err
					}
				}
				return up.env.MarkDoneOnSuccess(s, nil)
			},
			Gates: []reconcile.Gate{
				up.env.VerdictGate(check, time.Minute, func(_ context.Context, w step.Snapshot) (journal.Verdict, string) {
					return up.replacer.CheckRestored(w, role)
				}),
				up.env.NewNodesJoinGate(),
			},
		}}, nil
	}
}

// restoringUpdates returns the updates that a step runs with the previous kOps.
func (up updater) restoringUpdates(s plan.Planned) []kopsupdate.Update {
	return lists.Map(up.env.Problem.Updates(s.ID), func(u plan.Update) kopsupdate.Update {
		return kopsupdate.Update{Update: u, Env: up.env, Kops: up.env.OldKops, Rollback: true}
	})
}
