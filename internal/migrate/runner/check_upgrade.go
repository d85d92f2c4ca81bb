package runner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// A BlockedError says that the audit of a migration has blockers. Nothing was changed.
type BlockedError struct {
	*reconcile.RefusedError
	// Verdict includes what kOps's previews have shown.
	Verdict verdict.Verdict
}

// Unwrap returns the refusal.
func (e *BlockedError) Unwrap() error { return e.RefusedError }

// admission is the API server's answer to the probe pods.
type admission struct {
	refusal string
	unknown error
}

// checkProbePods sets r.probePods. A refusal becomes a finding of the audit, so that it is shown with the other blockers.
func (r *Runner) checkProbePods(ctx context.Context) error {
	if r.apiWorks {
		r.probePods.refusal, r.probePods.unknown = r.config.Executor.(*kopsexec.Executor).CheckProbePods(ctx)
	}
	return nil
}

// checkUpgrade repeats the checks of muster plan, whose findings may have changed since.
// It sets r.agreement, r.verdict and r.upgrade.
func (r *Runner) checkUpgrade(ctx context.Context) error {
	if r.stored.Cloud == nil { // see verifyCloud
		return nil
	}
	if err := r.audit(ctx); err != nil {
		return err
	}

	err := r.previewWithKops(ctx)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && !r.request.ListsRefusal:
		return err
	case err != nil:
		r.missing, r.unknown = append(r.missing, err.Error()), append(r.unknown, err.Error())
	}

	const cannotStart = "the migration cannot start, and nothing was changed: "
	if len(r.upgrade.Blockers) > 0 {
		why := cannotStart + audit.Summaries(r.upgrade.Blockers, r.request.Shell.Name)
		return r.refuse(&BlockedError{&reconcile.RefusedError{Why: why}, *r.verdict})
	}

	if len(r.upgrade.Denied) > 0 && !r.request.DryRun { // which may have other credentials than the run
		return inputErrorf("%scould not check %s", cannotStart, strings.Join(r.upgrade.Denied, "\n  could not check "))
	}
	return nil
}

// audit audits the cluster, unless the request has a verdict.
func (r *Runner) audit(ctx context.Context) error {
	record := r.env.RunRecord(agreementName, "Muster asks again about the changes that you have accepted")
	reading, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	if err := r.env.ReadJSON(reading, record, &r.agreement); err != nil {
		return err
	}

	r.stored.SetObservation(r.provider, r.stored.Cloud)
	if r.request.Verdict != nil {
		r.verdict = new(*r.request.Verdict) // kOps's previews add to it
	} else {
		v, err := verdict.Of(ctx, r.stored, r.verdictOptions(ctx))
		if err != nil {
			return err
		}

		r.verdict = &v
		r.reporter.Audited(v)
		if v.Problem.DespiteTerraform != "" { // a stored plan may have this although nobody has asked for it
			r.reporter.Warn(v.Problem.TerraformRisk())
		}
	}

	r.verdict.Input.Inspection.Previews = audit.Previews{}
	r.verdict.SetPodRefusal(r.stored, r.probePods.refusal, r.acceptances())
	r.setUpgrade()
	return nil
}

// setUpgrade derives r.upgrade from r.verdict.
func (r *Runner) setUpgrade() {
	r.upgrade = audit.CheckUpgrade(r.verdict.Input, r.config.Plan.Problem.To, r.acceptances()...)
	r.upgrade.Blockers = append(r.upgrade.Blockers, audit.UnverifiableJoins(r.verdict.Input)...)
	if p := r.config.Plan.Problem; r.request.OperatorApplies(p.Via) || p.WhyManual() != "" {
		r.upgrade.Impact = r.upgrade.Impact.IfOperatorDrains()
	}
	if err := r.probePods.unknown; err != nil {
		r.upgrade.NotChecked = append(r.upgrade.NotChecked, "whether the API server admits Muster's probe pods: "+humanize.FirstLine(err))
	}
	for _, use := range r.lacksOptional.Uses {
		r.upgrade.NotChecked = append(r.upgrade.NotChecked, "the kubeconfig's user lacks optional permissions to "+use.Purpose+": "+access.Describe(use.Denied))
	}
}

func (r *Runner) reader() shell.Target { return r.request.Reader(r.request.Shell) }

// ForWorkloads returns the options that decide whether a workload would stop a run.
func (o Options) ForWorkloads() workloads.Options {
	ignores := func(p *corev1.Pod) bool {
		_, workload := health.OwnersOf(p)
		return replace.Options{IgnorePods: o.IgnorePods}.Ignores(workload, p.Name)
	}

	return workloads.Options{DrainTimeout: o.DrainTimeout, Ignores: ignores}
}

// verdictOptions asks for the verdict on the plan as it is.
func (r *Runner) verdictOptions(ctx context.Context) verdict.Options {
	p := r.config.Plan.Plan
	ask := verdict.Options{
		Ask: p.Problem.Options(), Contexts: verdict.NoContext, NoProbes: true, Reader: r.reader(), Accepted: r.acceptances(),
		Find:      func(context.Context, plan.Problem) (plan.Plan, error) { return p, nil },
		Workloads: r.request.ForWorkloads(),
	}

	if r.kops != nil {
		ask.Ask.KopsVersion = r.kops.Version
	}
	if r.apiWorks {
		ask.API, ask.Contexts = r.api, verdict.AnyContext
	}
	if r.request.KopsBefore == "" {
		ask.FindKops = verdict.InstalledKops(ctx)
	}
	return ask
}

// previewWithKops has kOps preview the plan, and adds the result to r.upgrade.
func (r *Runner) previewWithKops(ctx context.Context) error {
	isRefusedAnyway := len(r.upgrade.Blockers) > 0 && !r.request.DryRun
	wouldRepeatBlocker := slices.ContainsFunc(r.upgrade.Blockers, audit.Finding.IsKopsRefusal)
	if isRefusedAnyway || wouldRepeatBlocker {
		return nil
	}
	if r.kops == nil { // an executor that needs the binary reports it as missing
		r.upgrade.NotChecked = append(r.upgrade.NotChecked, "whether kOps accepts the spec, and what it changes: pass --kops")
		return nil
	}

	p := change.Options{Store: r.config.Store, Kops: r.kops, OldKops: r.oldKops, Overrides: r.reader().LifecycleOverrides, Progress: r.reporter.Busy}
	p.NewCredentials = r.env.NewCredentials
	err := r.verdict.AskKops(ctx, r.stored, p, r.acceptances())
	switch {
	case r.request.DryRun && preview.IsDenied(err): // as with the read-only policy, which keeps kOps from the cluster's keys
		denied := humanize.FirstLine(err) + "; kOps needs the credentials that you use with it, and not only those of muster iam operator-policy"
		r.upgrade.Denied = append(r.upgrade.Denied, denied)
		r.upgrade.NotChecked = append(r.upgrade.NotChecked, denied)
		return nil
	case err != nil:
		return fmt.Errorf("could not check %w; nothing was changed, so fix that, and run the same command again", err)
	}

	if !r.request.DryRun { // whose user may only read
		if err := r.checkKeptEdits(); err != nil {
			return err
		}
	}

	r.setUpgrade()
	if executor, runsKops := r.config.Executor.(*kopsexec.Executor); runsKops {
		executor.HoldUpdatesTo(r.verdict.Forecast.Shown)
	}
	if summary := r.verdict.Forecast.Summary; summary != nil {
		r.upgrade.Expect = append(r.upgrade.Expect, summary.Expectations()...)
	}
	return nil
}

// Verdict returns the audit of a migration that is about to begin, with what kOps's previews have shown. It is nil for any other run.
func (r *Runner) Verdict() *verdict.Verdict { return r.verdict }

// Upgrade returns what the operator has to expect of a migration that is about to begin.
func (r *Runner) Upgrade() audit.Upgrade { return r.upgrade }
