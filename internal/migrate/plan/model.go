package plan

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/humanize"
)

// Model identifies this package's model of clusters: how states are packed into numbers, which steps there are, and what steps,
// events and invariants do. A plan can be carried out only with the model that it was made with. Tests fail when the model
// changes, and ask for a new value.
const Model = "a83f04c96e17"

// checkModel returns what is wrong with the model that a plan was made with and what
// to do about it; empty if it is this package's.
func checkModel(model, binaryVersion string) (what, next string) {
	switch {
	case isKnownModel(model):
		return "", ""
	case model == "":
		what = "made by an earlier Muster release, which did not record its cluster model"
	default:
		what = fmt.Sprintf("made by an incompatible Muster release (cluster model %s, and this release has %s)", humanize.Short(model), Model)
	}
	with := "the release that started it"
	if binaryVersion != "" {
		with = "Muster " + humanize.Short(binaryVersion) + ", which made it"
	}
	return what, "if a run of it has started, finish the run with " + with + "; otherwise make a new plan with muster plan"
}

// Usable returns a [*FileError] if the plan was made with another cluster model, so that it can be read but not run,
// previewed or rolled back. where names the plan in the error.
func (f File) Usable(where string) error {
	if what, next := checkModel(f.Model, f.BinaryVersion); what != "" {
		return &FileError{Where: where, What: what, Next: next}
	}
	return nil
}

// Recheck checks the steps of a loaded plan against this release's model, in which an earlier release's plan may be
// unsafe. It then returns a [*FileError], in which where names the plan.
func (f File) Recheck(ctx context.Context, where string) error {
	refuse := func(why string) error {
		return &FileError{Where: where, What: "this release finds the plan unsafe: " + why, Next: "make a new plan with muster plan"}
	}
	steps := make([]Step, len(f.Steps))
	for i, s := range f.Steps {
		var err error
		if steps[i], err = f.Problem.stepByID(s.ID); err != nil {
			return refuse(err.Error())
		}
	}
	found, err := f.Problem.findViolations(ctx, steps)
	if len(found) > 0 {
		v := found[0]
		return refuse(fmt.Sprintf("at step %d, %s", v.Step, v.Trace[len(v.Trace)-1]))
	}
	if err != nil {
		return err
	}
	if w := f.Problem.walkSteps(ctx, steps, false); w.blockedAt >= 0 && w.err == nil {
		return refuse(fmt.Sprintf("at step %d, this check would fail: %s", w.blockedAt+1, steps[w.blockedAt].unmetPrecondition(&f.Problem, w.nominal[w.blockedAt])))
	}
	return ctx.Err()
}
