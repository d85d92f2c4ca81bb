package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// beginsMigration reports whether the run is about to take the first step of a migration. A later start is not checked again:
// its blockers may be the run's own doing, and a run that has begun must be able to end.
func (q Request) beginsMigration() bool {
	at, file := q.History.Status, q.History.Plan
	return q.Direction == journal.Forward && file.Problem.To != cluster.Gossip && len(file.Steps) > 0 &&
		at.Over == "" && at.Reached == 0 && !at.Begun && at.Control.Abort == nil
}

// checkUpgrade repeats the checks of muster plan, whose findings may have changed since and which a plan of an earlier release
// has not had. It sets r.verdict and r.upgrade.
func (r *Runner) checkUpgrade(ctx context.Context) (err error) {
	if r.agreement, err = ReadAgreement(ctx, r.config.Store, r.config.Plan); err != nil {
		return err
	}
	if r.request.Verdict != nil {
		r.verdict = new(*r.request.Verdict) // kOps's previews add to it
		return r.previewWithKops(ctx)
	}
	v, err := verdict.Of(ctx, r.stored, r.verdictOptions(ctx))
	if err != nil {
		return err
	}
	r.verdict = &v
	r.reporter.Audited(v)
	if v.Problem.DespiteTerraform != "" { // an earlier release made such plans unasked
		r.reporter.Warn(v.Problem.TerraformRisk())
	}
	return r.previewWithKops(ctx)
}

func (r *Runner) reader() shell.Target { return r.request.Reader(r.request.Shell) }

// verdictOptions asks for the verdict on the plan as it is.
func (r *Runner) verdictOptions(ctx context.Context) verdict.Options {
	p := r.config.Plan.Plan
	ask := verdict.Options{
		Ask: p.Problem.Options(), Contexts: verdict.NoContext, NoProbes: true, Reader: r.reader(), Accepted: r.acceptances(),
		Find: func(context.Context, plan.Problem) (plan.Plan, error) { return p, nil },
	}
	if r.apiWorks {
		ask.API, ask.Contexts = r.api, verdict.AnyContext
	}
	if r.request.KopsBefore == "" {
		ask.FindKops = verdict.InstalledKops(ctx)
	}
	return ask
}

// previewWithKops has kOps preview the plan, and sets r.upgrade. If a preview fails, it sets r.unpreviewed.
func (r *Runner) previewWithKops(ctx context.Context) error {
	var podsErr error
	check := func() {
		r.upgrade = audit.CheckUpgrade(r.verdict.Input, r.config.Plan.Problem.To, r.acceptances()...)
		r.upgrade.Blockers = append(r.upgrade.Blockers, audit.UnverifiableJoins(r.verdict.Input)...)
		if podsErr != nil {
			r.upgrade.NotChecked = append(r.upgrade.NotChecked, "whether the API server admits Muster's probe pods: "+humanize.FirstLine(podsErr))
		}
	}
	r.verdict.Input.Inspection.Previews = audit.Previews{}
	executor, runsKops := r.config.Executor.(*kopsexec.Executor)
	if runsKops && r.apiWorks {
		var refusal string
		refusal, podsErr = executor.CheckProbePods(ctx)
		r.verdict.SetPodRefusal(r.stored, refusal, r.acceptances())
	}
	check()
	if !runsKops || slices.ContainsFunc(r.upgrade.Blockers, func(f audit.Finding) bool { return f.IsKopsRefusal() || !r.request.DryRun }) {
		return nil // the run is refused anyway, or kOps would repeat a blocker
	}
	p := verdict.Preview{Store: r.config.Store, Overrides: r.reader().LifecycleOverrides, Say: r.reporter.Say}
	if p.Kops, p.OldKops = executor.Binaries(); p.Kops == nil { // which the executor reports as missing
		if r.request.DryRun {
			r.upgrade.NotChecked = append(r.upgrade.NotChecked, "whether kOps accepts the spec, and what it changes: pass --kops")
		}
		return nil
	}
	r.reporter.Busy("running previews with kOps")
	switch err := r.verdict.AskKops(ctx, r.stored, p, r.acceptances()); {
	case r.request.DryRun && preview.IsDenied(err): // as with the read-only policy, which keeps kOps from the cluster's keys
		denied := humanize.FirstLine(err) + "; kOps needs the credentials that you use with it, and not only those of muster iam operator-policy"
		r.upgrade.Denied, r.upgrade.NotChecked = append(r.upgrade.Denied, denied), append(r.upgrade.NotChecked, denied)
		return nil
	case err != nil:
		r.unpreviewed = fmt.Errorf("could not check %w; nothing was changed, so fix that, and run the same command again", err)
		return ctx.Err()
	}
	check()
	executor.HoldUpdatesTo(r.verdict.Shown)
	if summary := r.verdict.KopsPreview; summary != nil {
		r.upgrade.Expect = append(r.upgrade.Expect, summary.Expectations()...)
	}
	return nil
}

// Verdict returns the audit of a migration that is about to begin, with what kOps's previews have shown. It is nil for any other run.
func (r *Runner) Verdict() *verdict.Verdict { return r.verdict }

// Upgrade returns what the operator has to expect of a migration that is about to begin.
func (r *Runner) Upgrade() audit.Upgrade { return r.upgrade }

// Obstacle returns why a migration that is about to begin must not: a read was denied, kOps could not preview it, or the audit has a
// blocker. The last is a [*reconcile.RefusedError].
func (r *Runner) Obstacle() error {
	if r.unpreviewed == nil && len(r.upgrade.Blockers) > 0 {
		return &reconcile.RefusedError{Why: r.describeBlockers()}
	}
	return cmp.Or(r.checkDeniedReads(), r.unpreviewed)
}

// describeBlockers returns the message that the migration cannot start, with a line for each blocker of the upgrade.
func (r *Runner) describeBlockers() string {
	lines := lists.Map(r.upgrade.Blockers, func(f audit.Finding) string { return f.Summary(r.request.Shell.Name) })
	return "the migration cannot start, and nothing was changed: " + strings.Join(lines, "\n  ")
}
