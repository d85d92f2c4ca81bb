// Package karpenterexec adapts a plan's steps to the instance groups that Karpenter manages.
//
// Such a group goes through the same steps as any other. Two rules, for both directions, are added to them:
//
//   - Its EC2NodeClasses have the nodeup script that the state store has.
//   - From before that script changes until no node is outdated, its NodePools allow no disruption.
//
// Both are judged by the objects themselves, so a run that was killed, or a rollback, needs no record of what was done.
package karpenterexec

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// changeTimeout bounds the attempts at one change of Karpenter's objects, and the wait for Karpenter to accept it.
const changeTimeout = 5 * time.Minute

type adapter struct {
	env      *step.Env
	replacer *replace.Replacer
}

// Wrap adapts all steps, and the replacement of workers. In a cluster without Karpenter they do what they did.
func Wrap(steps step.Table, env *step.Env, r *replace.Replacer) {
	k := adapter{env, r}
	for id, s := range steps {
		steps[id] = s.Amend(k.amend, k.changes)
	}
	r.Extend(replace.Extension{
		Amend:     k.amendSnapshot,
		WrapCloud: func(c roll.Cloud, run replace.Run) roll.Cloud { return karpenterCloud{c, k, run} },
	})
}

// amend adds Karpenter's actions to a step: pause disruption, update EC2NodeClasses, launch canaries for empty groups, exempt
// kOps's Karpenter objects from pruning, and resume disruption, as far as the step needs them.
func (k adapter) amend(ctx context.Context, w step.Snapshot, s plan.Planned, actions []reconcile.Action) ([]reconcile.Action, error) {
	if !hasKarpenterGroup(w) {
		return actions, nil
	}
	updates := k.env.UpdatesWorkers(s)
	ofWorkers := updates || s.ID.Replaces() == cluster.RoleNode
	groups, err := k.groups(ctx, w)
	// Other steps go on without the API: a rollback may have to restore the control plane first.
	if err != nil && ofWorkers && !errors.Is(err, step.ErrNoKube) {
		return actions, err
	}
	switch {
	case updates && len(actions) > 0:
		// The update includes the second action, which is listed for a dry run.
		actions = []reconcile.Action{k.withNodeClasses(actions[0]), k.updateNodeClassesAction(groups)}
	case w.IncludeDone, ofWorkers && slices.ContainsFunc(groups, group.needsUpdate), s.Reverts && slices.ContainsFunc(groups, group.hasStaleEC2NodeClass):
		actions = slices.Insert(actions, 0, k.updateNodeClassesAction(groups))
	}
	switch {
	case s.ID.IsCanary():
		actions = k.withEmptyGroupCanaries(actions, groups, w, s)
	case s.ID.Restores() == cluster.RoleControlPlane:
		actions = k.withGeneratedObjectsKept(actions)
	}
	finishes := len(actions) == 0 && (s.Reverts || !updates) && slices.ContainsFunc(groups, func(g group) bool { return g.needsCleanUp(s.Reverts) })
	if finishes || w.IncludeDone {
		actions = append(actions, k.resumeDisruptionAction(s.Reverts))
	}
	return actions, nil
}
