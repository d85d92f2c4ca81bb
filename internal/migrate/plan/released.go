package plan

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The models of released plans. The current model has all of their steps and packs states the same way, so those plans can be
// read, checked again and rolled back.
const (
	firstModel  = "bfd0e6dac3f1" // of 4a151cb and 6817821
	secondModel = "760bcb3b3011" // of b1a2529
)

// isKnownModel reports whether this release can run the plans of a model.
func isKnownModel(model string) bool {
	return model == Model || model == firstModel || model == secondModel
}

// completeReleasedStarts infers whether the control plane began with nodeup 1.35 or older, which earlier plans omit.
func (f *File) completeReleasedStarts() {
	r, err := kops.ParseRelease(f.KopsVersion())
	for i := range f.Problem.Starts {
		f.Problem.Starts[i].State.ControlPlaneOldNodeup = f.Problem.Via == Kops && f.Problem.RewritesRoles() && (err != nil || r.Has(kops.OldNodeup))
	}
}

// Resumable returns a [*FileError] if an earlier release made the plan, and the steps after the first done ones are not safe by this
// model. In the error, where names the plan.
func (f File) Resumable(ctx context.Context, where string, t shell.Target, done int) error {
	if f.Model == Model || done >= len(f.Steps) {
		return nil
	}
	refusal := f.Recheck(ctx, where)
	if refusal == nil || done == 0 {
		return refusal
	}
	// The unsafe part of the plan may already be done.
	at, err := f.Problem.stateAfter(IDs(f.Steps[:done]))
	if err != nil {
		return err
	}
	rest := f
	rest.Steps, rest.Problem.Starts = f.Steps[done:], []Start{{State: at}}
	root := (&searcher{p: &rest.Problem, explorer: newExplorer(ctx, &rest.Problem)}).root(rest.Problem.Starts)
	if root.excused() == 0 && rest.Recheck(ctx, where) == nil {
		return nil
	}
	if refused, ok := errors.AsType[*FileError](refusal); ok {
		refused.Next = fmt.Sprintf("roll the run back (%s) or abort it, then make a new plan with muster plan", t.Muster("reconcile rollback"))
	}
	return refusal
}
