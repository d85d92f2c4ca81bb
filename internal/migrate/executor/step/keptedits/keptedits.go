// Package keptedits makes the edits of add-ons again that the operator has chosen to keep, and that the spec cannot hold.
//
// The control plane applies an add-on about a minute after an update, and again every minute until it has recorded the add-on as applied.
// So [MakeAgain] patches an object whenever it lacks an edit, and returns only once kOps has recorded the add-on. It then restarts the pods
// that started in between. It follows each step that may apply an add-on, and precedes each replacement of nodes.
//
// All that it needs is in the state store, so any process can continue. No value of an object reaches a log or an error.
package keptedits

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// The IDs of the actions. They have no gates, so nothing is left to verify of one that a process has begun.
const (
	AfterStepID = "kept-edits"
	AtEndID     = "kept-edits-at-end"
)

// Timeout bounds [MakeAgain]: the wait for kOps, that for the rollouts, and some restarts. Another call continues it.
const Timeout = 2*rollout.Timeout + 6*restartTimeout

// AfterStep returns the action that follows those of a step; none unless the run keeps an edit, and kOps may apply an add-on in the step.
func AfterStep(ctx context.Context, env *step.Env, s plan.Planned) ([]reconcile.Action, error) {
	updates := env.Problem.Updates(s.ID) != nil || terraform.MayApplyAddons(env.Steps, s.ID)
	if !updates && s.ID.Replaces() != cluster.RoleControlPlane {
		return nil, nil
	}
	return actions(ctx, keeper{env: env, step: s}, AfterStepID, "make your edits of add-ons again")
}

// AtEnd returns the action that follows a run's last update; none unless the run keeps an edit. In a rollback, it gives up the edits that
// it cannot make again.
func AtEnd(ctx context.Context, env *step.Env, s plan.Planned) ([]reconcile.Action, error) {
	return actions(ctx, keeper{env: env, step: s, isLastTry: true}, AtEndID, "check that the add-ons have your edits")
}

func actions(ctx context.Context, k keeper, id, what string) ([]reconcile.Action, error) {
	done := plan.Planned{ID: k.step.ID + plan.StepID("/"+id), Reverts: k.step.Reverts}
	if k.env.IsDoneInThisProcess(done.ID) {
		return nil, nil
	}

	record, err := Read(ctx, k.env)
	switch {
	case err != nil && !k.step.Reverts:
		return nil, err
	case err == nil && len(record.Objects) == 0:
		return nil, nil
	}

	do := func(ctx context.Context, logf func(string)) error {
		k.logf = logf
		return k.env.MarkDoneOnSuccess(done, k.run(ctx))
	}
	return []reconcile.Action{{ID: id, What: what, Timeout: Timeout + rollout.DaemonSetTimeout(k.env.Problem), Do: do}}, nil
}

// MakeAgain returns when kOps has applied the add-ons of the kept edits, their objects have the edits, and no pod runs without them. A
// rollback only logs what it could not do. ctx is as for [reconcile.RecordDecisions].
func MakeAgain(ctx context.Context, env *step.Env, s plan.Planned, logf func(string)) error {
	return keeper{env: env, step: s, logf: logf}.run(ctx)
}

// A keeper makes the kept edits again, once.
type keeper struct {
	env  *step.Env
	step plan.Planned
	logf func(string)
	// isLastTry means that no other keeper follows in the run.
	isLastTry bool

	record *Record
}

func (k keeper) run(ctx context.Context) error {
	err := k.keepAll(ctx)
	if err == nil || !k.step.Reverts || ctx.Err() != nil {
		return err
	}

	line := "your edits of add-ons may be missing: " + humanize.Line(err.Error())
	k.logf("continuing, although " + line)
	if k.isLastTry {
		k.env.AddLeftover(line)
	}
	return nil
}

func (k keeper) keepAll(ctx context.Context) (err error) {
	k.record, err = Read(ctx, k.env)
	if err != nil || len(k.record.Objects) == 0 {
		return err
	}

	attempts := k.editAll(ctx)
	k.restartStalePods(ctx, attempts)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	var errs []error
	for _, a := range attempts {
		errs = append(errs, k.conclude(ctx, a))
	}
	return errors.Join(errs...)
}

// editAll tries each object until it has its edits for good, has failed, or the time is up.
func (k keeper) editAll(ctx context.Context) (attempts []*attempt) {
	for _, o := range k.record.Objects {
		attempts = append(attempts, &attempt{object: o})
	}
	if why := k.whyNoAPI(ctx); why != "" {
		for _, a := range attempts {
			a.problem = why
		}
		return attempts
	}

	logged := map[string]bool{}
	for began := time.Now(); ctx.Err() == nil; {
		isOpen := false
		for _, a := range attempts {
			if a.isOver {
				continue
			}

			k.advance(ctx, a)
			a.isOver = a.isOver || time.Since(began) >= k.patienceWith(a.object)
			if !a.isOver && !logged[a.problem] {
				k.logf("waiting: " + a.problem)
				logged[a.problem] = true
			}
			isOpen = isOpen || !a.isOver
		}
		if !isOpen {
			break
		}

		select {
		case <-time.After(k.env.Poll):
		case <-ctx.Done():
		}
	}
	return attempts
}

func (k keeper) whyNoAPI(ctx context.Context) string {
	switch {
	case k.env.Kube == nil:
		return "Muster has no kubeconfig for the cluster"
	case k.step.Reverts && k.env.IsAPIDown(ctx):
		return "the API is down"
	}
	return ""
}

func (k keeper) isAllowedToLose(o *object) bool { return slices.Contains(k.env.AllowedChanges, o.Name) }

func (k keeper) patienceWith(o *object) time.Duration {
	if k.step.Reverts || k.isAllowedToLose(o) {
		return rollout.Patience
	}
	return rollout.Timeout
}

// conclude returns the error with which an attempt stops the run, if it does. Otherwise it says what the run goes on without.
func (k keeper) conclude(ctx context.Context, a *attempt) error {
	if a.problem == "" {
		return nil
	}

	what, yourself := "your edit of "+a.Name+" could not be made again", "make the edit yourself"
	if a.hasEdits {
		what, yourself = "pods that started without your edit of "+a.Name+" still run", "restart them yourself"
	}
	failure := what + ", because " + a.problem

	isForGood := k.isAllowedToLose(a.object) || k.step.Reverts && k.isLastTry
	if !isForGood && !k.step.Reverts {
		message := fmt.Sprintf("%s; remove the cause or %s, and resume, or %s", failure, yourself, DescribeGivingUp(a.Name))
		if !a.hasEdits {
			message += "\nTo get the saved object and a patch: " + runstate.SavedEditsCommand(k.env.Shell, k.env.Run).String()
		}
		return errors.New(message)
	}

	k.logf("continuing, although " + failure)
	if !isForGood {
		return nil
	}

	k.env.AddLeftover(failure)
	if a.hasEdits {
		a.StalePods, a.Restart = nil, nil
		return k.record.write(ctx)
	}
	return k.record.GiveUp(ctx, a.Name, a.problem)
}

// DescribeGivingUp says how a run goes on without the kept edits of an object.
func DescribeGivingUp(object string) string {
	return "resume with " + shell.Line{}.Flag("--allow-change", object).String() + " to go on without that"
}
