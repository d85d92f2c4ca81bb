package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The models of released plans. The current model has all of their steps and packs states the same way, so those plans can be
// read, checked again and rolled back.
const (
	firstModel  = "bfd0e6dac3f1" // of 4a151cb and 6817821
	secondModel = "760bcb3b3011" // of b1a2529
	thirdModel  = "5c1e7a90d4b2" // of 16d3eb5
)

// isKnownModel reports whether this release can run the plans of a model.
func isKnownModel(model string) bool {
	return slices.Contains([]string{Model, firstModel, secondModel, thirdModel}, model)
}

// completeReleasedProblem infers what the plans of earlier releases omit: the class of the load balancer in the spec and, in the first
// model, whether the control plane began with nodeup 1.35 or older.
func (f *File) completeReleasedProblem() {
	p := &f.Problem
	r, err := kops.ParseRelease(f.KopsVersion())
	for i := range p.Starts {
		s := &p.Starts[i].State
		if *s = p.withAppliedClass(*s); f.Model == firstModel {
			s.ControlPlaneOldNodeup = p.Via == Kops && p.RewritesRoles() && (err != nil || r.Has(kops.OldNodeup))
		}
	}
	p.emptiesClassic = p.Via == Kops && p.hasClassic()
}

// emptiedClassicDowntime is what those plans announce for the step make-balancer, and what their reports show.
var emptiedClassicDowntime = Downtime{
	Cause: ClassicLoadBalancer, Minutes: 5, ExternalOnly: true,
	Description: "about 5 min for kubectl and CI if you change the class of the load balancer yourself, because kOps then deregisters all instances " +
		"from the Classic Load Balancer before the NLB has targets; nodes are not affected",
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
		refused.Next = fmt.Sprintf("roll the run back (%s) or abort it, then make a new plan with muster plan", t.Muster("rollback"))
	}
	return refusal
}
