package verdict

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// AskKops adds the result of [change.ReviewPlan] to the verdict, and fails if that does.
func (v *Verdict) AskKops(ctx context.Context, seen *observe.Cluster, o change.Options, accepted []audit.Acceptance) error {
	m, done, err := v.openMigration(seen, o, accepted)
	if err != nil {
		return err
	}
	defer done()

	forecast, err := change.ReviewPlan(ctx, m)
	if err != nil {
		return err
	}
	v.Forecast, v.Input.Inspection.Previews = forecast, forecast.Found
	v.audit(seen, accepted)
	return nil
}

// CanPreviewDespiteBlockers reports whether only blockers keep a plan from starting, and kOps can already tell what that plan would change.
// It cannot if it refuses the spec, or if a fix runs an update, after which the preview would be another.
func (v Verdict) CanPreviewDespiteBlockers() bool {
	unblocked := v
	unblocked.Blockers = nil

	preventsPreview := func(f audit.Finding) bool { return f.IsKopsRefusal() || f.IsPlanRefusal() || f.FixRunsAnUpdate() }
	return unblocked.CanStart() && !slices.ContainsFunc(v.Blockers, preventsPreview) && !v.Input.UpdateWouldDropFlag(v.Blockers)
}

// IsPreviewed reports whether kOps has previewed the plan, and has accepted its spec.
func (v Verdict) IsPreviewed() bool {
	return v.Forecast.Found.KopsVersion != "" && !slices.ContainsFunc(v.Blockers, audit.Finding.IsKopsRefusal)
}

// askKopsIfPossible is [Verdict.AskKops] for an audit, in which a preview that cannot be made leaves the verdict unknown.
func (v *Verdict) askKopsIfPossible(ctx context.Context, seen *observe.Cluster, o change.Options, accepted []audit.Acceptance) {
	if o.Kops == nil {
		v.Input.Plan.Undecided = "whether kOps accepts the plan: " + o.NoKops
	} else if err := v.AskKops(ctx, seen, o, accepted); err != nil {
		v.Input.Plan.Undecided = humanize.FirstLine(err)
	}
	v.audit(seen, accepted)
}

// AddDriftOfFixes adds what an update would undo to a verdict with a blocker whose fix runs one, so that the operator sees it before
// that fix. o.Kops is not needed. It adds nothing if kOps cannot tell, and [Verdict.AskKops] then says why once the blockers are gone.
func (v *Verdict) AddDriftOfFixes(ctx context.Context, seen *observe.Cluster, o change.Options, accepted []audit.Acceptance) {
	if v.Problem.Via != plan.Kops || seen.Cloud == nil || !slices.ContainsFunc(v.Blockers, audit.Finding.FixRunsAnUpdate) {
		return
	}
	if v.Input.UpdateWouldDropFlag(v.Blockers) {
		return
	}
	m, done, err := v.openMigration(seen, o, accepted)
	if err != nil {
		return
	}
	defer done()

	if found, ok := change.ReviewToday(ctx, m); ok { // a refusal of the spec is likely one of the blockers
		v.Input.Inspection.Previews.Drift, v.Input.Inspection.Previews.KeyProblems = found.Drift, found.KeyProblems
		v.audit(seen, accepted)
	}
}

// openMigration returns the verdict's plan for a review, with the cluster's API if a context leads to it. The caller calls done.
func (v *Verdict) openMigration(seen *observe.Cluster, o change.Options, accepted []audit.Acceptance) (_ change.Migration, done func(), _ error) {
	m := change.Migration{Options: o, Plan: v.Plan, Seen: seen, Input: v.Input, Accepted: accepted}
	m.FindKops = func(ctx context.Context, wanted string) *kopsbin.Kops {
		return FindKops(ctx, kopsbin.Open, o.Store.URL(), wanted, func(version string) bool { return version == wanted })
	}
	if !v.API.Verified || v.API.Err != nil { // which the audit reports
		return m, func() {}, nil
	}

	client, err := kube.Open(v.API.Config)
	if err != nil {
		return m, nil, err
	}
	m.API = client
	return m, client.Close, nil
}

// Questions returns the blockers as questions. It returns none unless answers can end all of them.
func (v Verdict) Questions() []change.Question {
	if len(v.Unread) > 0 || v.Report.ByHand || v.Report.Run != nil {
		return nil
	}
	return v.Forecast.Questions(v.Blockers, v.Input.Shell())
}

// Keep is [change.Forecast.Keep] for the verdict's cluster.
func (v Verdict) Keep(ctx context.Context, st store.Store, questions []change.Question) (edited store.Store, overrides string, err error) {
	return v.Forecast.Keep(ctx, st, v.Input.Spec.Name, questions)
}
