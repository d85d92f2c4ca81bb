// Package step has what the packages that carry out a plan's steps share: the type [Step], and the [Env] in which steps run.
//
// # Invariants
//
//   - An observation that may lack instances, groups or load balancers is an error, never a result.
//   - What an earlier run left half done (an instance detached, a node cordoned, a temporary IAM policy) is read from
//     the cloud, the cluster or the store, never from memory alone.
package step

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// A Step is all that an executor knows about one step of a plan. The zero value does nothing.
type Step struct {
	// Actions returns what is left to do; see [reconcile.Executor].
	Actions ActionsFunc
	// Changes lists the resources that the actions change, for a dry run; see [reconcile.ChangeLister].
	Changes ChangesFunc
	// Needs describes the binaries and settings without which the step cannot run, and that the operator has not provided.
	Needs []string
	// MayBePartial means that the step can fail halfway without a change that an observation shows.
	MayBePartial bool
}

// An ActionsFunc returns the actions of a step, given the cluster as it is now.
type ActionsFunc func(context.Context, Snapshot, plan.Planned) ([]reconcile.Action, error)

// A ChangesFunc returns the changes that a step will make once the steps before it have run.
type ChangesFunc func(context.Context, Snapshot, plan.Planned) ([]reconcile.Change, error)

// Table has the steps that an executor can run.
type Table map[plan.StepID]Step

// ListActions calls s.Actions, if it is set.
func (s Step) ListActions(ctx context.Context, w Snapshot, p plan.Planned) ([]reconcile.Action, error) {
	if s.Actions == nil {
		return nil, nil
	}
	return s.Actions(ctx, w, p)
}

// ListChanges calls s.Changes, if it is set.
func (s Step) ListChanges(ctx context.Context, w Snapshot, p plan.Planned) ([]reconcile.Change, error) {
	if s.Changes == nil {
		return nil, nil
	}
	return s.Changes(ctx, w, p)
}

// Then returns a step that does s, and then next.
func (s Step) Then(next Step) Step {
	return Step{
		Actions: concat(s.ListActions, next.ListActions), Changes: concat(s.ListChanges, next.ListChanges),
		Needs: lists.Union(s.Needs, next.Needs), MayBePartial: s.MayBePartial || next.MayBePartial,
	}
}

func concat[T any, F func(context.Context, Snapshot, plan.Planned) ([]T, error)](first, second F) F {
	return func(ctx context.Context, w Snapshot, p plan.Planned) ([]T, error) {
		all, err := first(ctx, w, p)
		if err != nil {
			return all, err
		}
		more, err := second(ctx, w, p)
		return append(all, more...), err
	}
}

// Amend returns a step whose actions are what amend makes of those of s. changes lists what that adds to the changes of s; it is nil
// for an amendment that only waits or checks.
func (s Step) Amend(amend func(context.Context, Snapshot, plan.Planned, []reconcile.Action) ([]reconcile.Action, error), changes ChangesFunc) Step {
	amended := s.Then(Step{Changes: changes})
	amended.Actions = func(ctx context.Context, w Snapshot, p plan.Planned) ([]reconcile.Action, error) {
		actions, err := s.ListActions(ctx, w, p)
		if err != nil {
			return actions, err
		}
		return amend(ctx, w, p, actions)
	}
	return amended
}

// Always returns a [ChangesFunc] for changes that do not depend on the cluster.
func Always(changes ...reconcile.Change) ChangesFunc {
	return func(context.Context, Snapshot, plan.Planned) ([]reconcile.Change, error) {
		return slices.Clone(changes), nil
	}
}

// NewChange returns a change for a dry run.
func NewChange(verb reconcile.Verb, kind, name, detail string) reconcile.Change {
	return reconcile.Change{Verb: verb, Kind: kind, Name: name, Detail: detail}
}

// InlinePolicyChanges returns the same change of an inline policy in each of the IAM roles.
func InlinePolicyChanges(verb reconcile.Verb, policy string, roles []string) (all []reconcile.Change) {
	for _, role := range slices.Compact(slices.Sorted(slices.Values(roles))) {
		all = append(all, NewChange(verb, "IAM policy", policy, "in role "+role))
	}
	return all
}
