package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/shell"
)

// A run leaves the cluster as kOps would have made it: kops update cluster has nothing to change, and after a migration to None
// kops rolling-update cluster has no node to replace. For a rollback, kept.go sees to that.

// finalUpdate is the ID of the action that completes a run, and the name under which this process remembers it.
const finalUpdate = "final-update"

// finalStep returns what completes a run whose last step is s.
func (e *Executor) finalStep(s plan.Planned) step.Step {
	final := step.Step{Actions: e.finalActions, Changes: e.revertChanges(false)}
	runsKops := e.planUpdates() && e.terraform == nil
	if runsKops && !s.Reverts {
		final.Needs = e.env.NeedKops()
	}
	return final.Then(step.Step{Changes: restartChanges})
}

func (e *Executor) finalActions(ctx context.Context, w step.Snapshot, s plan.Planned) (actions []reconcile.Action, _ error) {
	k := e.finalKops(s)
	isDone := e.env.IsDoneInThisProcess(finalUpdate) && !w.IncludeDone

	switch {
	case k == nil, isDone: // no update is left to make
	case e.terraform == nil:
		actions = append(actions, e.finalUpdateAction(w, s, k))
	case e.endsRollbacks(s) && slices.Contains(e.env.Steps, terraform.ControlPlaneStep(false)):
		actions = append(actions, e.finalApplyAction(s))
	}

	edits, err := keptedits.AtEnd(ctx, e.env, s)
	if err != nil {
		return nil, err
	}
	actions = append(actions, edits...)

	if e.env.Problem.To == cluster.None && !s.Reverts {
		actions = append(actions, e.nothingToReplaceAction())
	}
	return actions, nil
}

// finalKops returns the kOps that completes a run; nil if the run makes no update.
func (e *Executor) finalKops(s plan.Planned) *kopsbin.Kops {
	switch {
	case s.Reverts:
		return e.env.OldKops
	case e.planUpdates():
		return e.env.Kops
	}

	return nil
}

// endsRollbacks reports whether no rollback can follow the run that ends with s. A migration to hybrid can still be rolled back.
func (e *Executor) endsRollbacks(s plan.Planned) bool {
	return s.Reverts || e.env.Problem.To == cluster.None
}

// planUpdates reports whether the plan runs kops update cluster.
func (e *Executor) planUpdates() bool {
	return slices.ContainsFunc(e.env.Steps, func(id plan.StepID) bool { return e.env.Problem.Updates(id) != nil })
}

// followsAnUpdate reports whether a step before s updates launch templates.
func (e *Executor) followsAnUpdate(s plan.Planned) bool {
	return e.env.ComesAfter(s, func(id plan.StepID) bool { return id.Updates() != "" })
}

func (e *Executor) finalUpdateAction(w step.Snapshot, s plan.Planned, k *kopsbin.Kops) reconcile.Action {
	u := kopsupdate.Update{Env: e.env, Kops: k, Rollback: s.Reverts}
	return reconcile.Action{
		ID: finalUpdate, What: "apply what kops update cluster still lists", Timeout: step.UpdateTimeout + rollout.Timeout + rollout.DaemonSetTimeout(e.env.Problem),
		Commands: shell.Script{Notes: []string{"Only if its preview lists changes."}, Commands: []shell.Line{k.Command(u.Args())}}.Lines(),
		Do: func(ctx context.Context, logf func(string)) (err error) {
			if e.endsRollbacks(s) {
				err = e.env.Etcd().Unpin(ctx, logf)
			}

			undoesNoUpdate := s.Reverts && k.Version != w.Version // the migration had not got that far
			if err == nil && !undoesNoUpdate {
				err = e.updateUntilNothingIsLeft(ctx, s, u, logf)
			}
			return e.complete(ctx, s, logf, err)
		},
	}
}

// finalApplyAction removes the pin of etcd, which is all that Terraform's steps leave.
func (e *Executor) finalApplyAction(s plan.Planned) reconcile.Action {
	again := plan.Planned{ID: terraform.ControlPlaneStep(s.Reverts)}
	return reconcile.Action{
		ID: finalUpdate, What: "remove the pinned version of etcd", Commands: e.terraform.Commands(again),
		Timeout: terraformexec.Timeout + rollout.DaemonSetTimeout(e.env.Problem),
		Do: func(ctx context.Context, logf func(string)) error {
			if err := e.env.Etcd().Unpin(ctx, logf); err != nil {
				return err
			}

			applied, err := e.env.Etcd().IsPinApplied(ctx)
			if applied {
				err = e.terraform.Apply(ctx, again, logf)
			} else if err == nil { // the files have it, and the operator's next apply would write it
				_, err = e.terraform.Generate(ctx, again, logf)
			}

			return e.complete(ctx, s, logf, err)
		},
	}
}

// complete follows the final update, unless that has failed with err.
func (e *Executor) complete(ctx context.Context, s plan.Planned, logf func(string), err error) error {
	if err == nil && s.Reverts {
		err = e.settleKeptNodes(ctx, s, logf)
	}
	return e.env.MarkDoneOnSuccess(plan.Planned{ID: finalUpdate, Reverts: s.Reverts}, err)
}

// updateUntilNothingIsLeft runs an update of everything if its preview has a change that no earlier update has failed to make. kOps lists
// some resources after every update, because it cannot read them back as it wrote them. So only a change that the update was not meant to
// make is an error afterwards.
func (e *Executor) updateUntilNothingIsLeft(ctx context.Context, s plan.Planned, u kopsupdate.Update, logf func(string)) error {
	before, pending, err := e.previewFinalUpdate(ctx, u, logf)
	switch {
	case err != nil && u.IsUrgent(ctx):
		logf("the API is down, so what is left has to wait for your next kops update cluster: " + humanize.Line(err.Error()))
		return nil
	case err != nil:
		return err
	case len(pending) == 0:
		return errors.Join(before.Skip(ctx), e.restoreLifetimes(ctx, before.Changes, logf))
	}

	logf("kOps still has to " + preview.Describe(pending))
	w, err := e.env.Observe(ctx)
	if err != nil {
		return err
	}

	before.Kops, err = e.env.RequireLastKops(w)
	if err != nil {
		return err
	}
	if err := before.Apply(ctx, logf); err != nil {
		return err
	}

	after, err := u.Preview(ctx, preview.Edits{}, logf)
	if err != nil {
		return err
	}

	attempted := lists.Map(before.Changes, drift.Change.Checksum)
	left := slices.DeleteFunc(slices.Clone(after.Changes), func(c drift.Change) bool { return c.Effect == drift.Neutral })
	unexpected := slices.DeleteFunc(slices.Clone(left), func(c drift.Change) bool { return slices.Contains(attempted, c.Checksum()) })

	switch {
	case len(unexpected) > 0:
		return errors.New("after the update, kOps would " + preview.Describe(drift.Resources(unexpected)))
	case len(left) > 0:
		logf("kOps lists this again after applying it: " + preview.Describe(drift.Resources(left)))
	}

	if err := e.restoreLifetimes(ctx, after.Changes, logf); err != nil {
		return err
	}
	if err := keptedits.MakeAgain(ctx, e.env, s, logf); err != nil {
		return err
	}
	return e.env.AwaitAddons(ctx, s, logf)
}

// previewFinalUpdate returns the final update, and all that it is needed for.
func (e *Executor) previewFinalUpdate(ctx context.Context, u kopsupdate.Update, logf func(string)) (p kopsupdate.Previewed, pending []preview.Resource, err error) {
	p, err = u.Preview(ctx, preview.Edits{}, logf)
	if err != nil {
		return p, nil, err
	}
	changes, err := p.Pending(ctx)
	return p, drift.Resources(slices.DeleteFunc(slices.Clone(changes), drift.Change.RestoresLifetime)), err
}

// restoreLifetimes sets the maximum instance lifetimes that kOps has cleared. Another update could clear those of other groups.
func (e *Executor) restoreLifetimes(ctx context.Context, changes []drift.Change, logf func(string)) error {
	for _, c := range changes {
		if !c.RestoresLifetime() {
			continue
		}

		lifetime, err := time.ParseDuration(c.Field.New + "s")
		if err == nil {
			logf(fmt.Sprintf("restoring the maximum instance lifetime of %s, which kOps has cleared", c.Resource.Name))
			err = e.env.Infrastructure.SetInstanceLifetime(ctx, c.Resource.Name, lifetime)
		}

		if err != nil {
			return fmt.Errorf("restore the maximum instance lifetime of %s: %w", c.Resource.Name, err)
		}
	}

	return nil
}
