package change

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// explainRefusal reports why kOps makes no preview. If the cloud was changed by hand, that change becomes a blocker with a fix that kOps
// has confirmed. Any other change only shows once the operator has followed that fix. It fails only if ctx ends.
func (r *planReview) explainRefusal(ctx context.Context, refused *preview.RefusedError) error {
	refusals := r.findRefusals(ctx, refused)
	if len(refusals) == 0 {
		r.Found.Refusal = refused.Reason
		return ctx.Err()
	}

	r.prepareTrials(ctx)
	for _, refusal := range refusals {
		r.blockers = append(r.blockers, &remedy.Blocker{Change: refusal.Change, Candidates: r.candidatesForRefusal(refusal)})
	}
	if err := remedy.Find(ctx, r.blockers, r.trialOfRefusals); err != nil {
		return err
	}

	for i, b := range r.blockers {
		d := driftOf(b.Change)
		d.Fix = r.describeFixOfRefusal(b, refusals[i])
		r.Found.Drift = append(r.Found.Drift, d)

		if d.IsAccepted(r.Accepted, r.Input.Now) { // which does not make kOps accept it
			r.Found.Refusal = refused.Reason
		}
	}
	return nil
}

// findRefusals returns the changes by hand that kOps has refused; none if the spec may be at fault.
func (r *planReview) findRefusals(ctx context.Context, refused *preview.RefusedError) []drift.Refusal {
	cluster := r.reviewer.cluster()
	refusals := cluster.Refusals(refused.Failures, preview.Result{})
	if !slices.ContainsFunc(refusals, drift.Refusal.IsOfRoute) {
		return refusals
	}

	// Muster has no permission to read routes, but kOps shows them once it gets past its refusals.
	ignored := slices.Clone(drift.NATTasks)
	for _, failure := range refused.Failures {
		ignored = append(ignored, failure.Type)
	}
	reviewer := *r.reviewer
	reviewer.Overrides = kops.MergeOverrides(reviewer.Overrides, kops.Ignore(ignored...))

	r.Progress("kOps is previewing the migration without its NAT gateways")
	withoutNAT, err := reviewer.Review(ctx, r.migrationUpdate())
	if err != nil { // the route is named without its target
		return refusals
	}
	return cluster.Refusals(refused.Failures, withoutNAT.Result)
}

// candidatesForRefusal returns none for Terraform, which would destroy the resources that kOps no longer writes into its files.
func (r *planReview) candidatesForRefusal(refusal drift.Refusal) (fixes []remedy.Fix) {
	via := r.Plan.Problem.Via
	if refusal.Edit != nil && r.editor != nil && via != plan.Terraform {
		fixes = append(fixes, remedy.Fix{Edit: refusal.Edit})
	}
	if len(refusal.Ignore) > 0 && via == plan.Kops {
		fixes = append(fixes, remedy.Fix{LeaveAlone: refusal.Ignore[0], Overrides: kops.Ignore(refusal.Ignore...)})
	}
	return fixes
}

// trialOfRefusals is [planReview.trial] for the changes that kOps refuses. It yields those that kOps still refuses, or would now undo.
func (r *planReview) trialOfRefusals(ctx context.Context, fixes []remedy.Fix) iter.Seq2[[]drift.Change, error] {
	return func(yield func([]drift.Change, error) bool) {
		for changes, err := range r.trial(ctx, fixes) {
			stillRefused := r.refusedChanges(err)
			if len(stillRefused) > 0 {
				yield(stillRefused, nil)
				return
			}

			if !yield(r.aboutBlockers(changes), err) {
				return
			}
		}
	}
}

// refusedChanges returns the changes by hand at which a preview has failed; none for any other error.
func (r *planReview) refusedChanges(err error) (changes []drift.Change) {
	refused, isRefused := errors.AsType[*preview.RefusedError](err)
	if !isRefused {
		return nil
	}

	for _, refusal := range r.reviewer.cluster().Refusals(refused.Failures, preview.Result{}) {
		changes = append(changes, refusal.Change)
	}
	return changes
}

// aboutBlockers returns those of some changes that are to the resource of a blocker.
func (r *planReview) aboutBlockers(changes []drift.Change) (found []drift.Change) {
	for _, c := range changes {
		for _, b := range r.blockers {
			if b.Resource.Address() == c.Resource.Address() {
				found = append(found, c)
			}
		}
	}
	return found
}

func (r *planReview) describeFixOfRefusal(b *remedy.Blocker, refusal drift.Refusal) string {
	if b.Fix != nil && b.Fix.Edit != nil {
		return refusal.Purpose + ": " + b.Fix.Edit.Command(r.Input.Shell()).String()
	}
	if b.Fix != nil {
		return r.describeTriedFix(b)
	}

	sentences := append([]string{refusal.Undo}, describeFailures(b)...)
	if refusal.Edit != nil && r.editor == nil {
		sentences = append(sentences, "If you pass kOps "+r.Seen.Version+" with --kops-before, Muster tries an edit of the spec")
	}
	return strings.Join(sentences, ". ")
}
