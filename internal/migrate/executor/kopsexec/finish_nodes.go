package kopsexec

import (
	"context"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// nothingToReplaceAction waits for the operator if kOps would replace nodes that the plan did not: a bastion, or nodes that an add-on
// marked after they were replaced.
func (e *Executor) nothingToReplaceAction() reconcile.Action {
	command := e.env.ShellWith(e.env.Kops).Kops("rolling-update cluster").Add("--yes")
	return reconcile.Action{
		ID: "final-nodes", Manual: true,
		What: "check that kOps has no node left to replace",
		Gates: []reconcile.Gate{e.env.VerdictGate("kops rolling-update cluster has no node to replace", 0, func(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
			ids, err := e.needUpdate(ctx, w)
			switch {
			case err != nil:
				return reconcile.Undecided(err)
			case len(ids) > 0:
				return journal.Fail, fmt.Sprintf("it lists %s; run: %s", describeInstances(ids), command)
			}
			return journal.Pass, "every instance has its group's configuration, and no add-on has marked a Node"
		})},
	}
}

func (e *Executor) needUpdate(ctx context.Context, w step.Snapshot) ([]string, error) {
	return step.NeedUpdate(ctx, e.env.Kube, w.Cloud.Groups, e.env.OnAWS())
}

func describeInstances(ids []string) string {
	const listed = 3
	if len(ids) > listed {
		return fmt.Sprintf("%s and %s", strings.Join(ids[:listed], ", "), humanize.Count(len(ids)-listed, "other instance"))
	}
	return strings.Join(ids, ", ")
}
