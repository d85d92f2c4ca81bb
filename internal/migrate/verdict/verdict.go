// Package verdict decides whether the migration of a cluster can start. muster migrate, the audit, the plan, the fleet and the
// web page all take the answer from here.
//
// It has no rules of its own, prints nothing and changes nothing: it gathers the input of packages audit, plan and change, and
// tells each what the others have found.
package verdict

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/probe"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// Options are the migration that is asked for, and how the cluster is inspected. The zero value asks for a migration to None.
type Options struct {
	Ask plan.Options
	// API is the kubeconfig and the context that were named; zero for the default kubeconfig.
	API kube.Config
	// Contexts says which contexts are tried if API names none.
	Contexts Contexts
	// Reader is that of the audit's input. Its Kubeconfig and Context are set to those that were verified.
	Reader shell.Target
	// FindKops, if set, gives Reader.KopsBinary for a version of kOps; see [InstalledKops].
	FindKops func(version string) string
	Accepted []audit.Acceptance
	// Workloads are the flags of the run that decide whether a workload would stop it.
	Workloads workloads.Options
	// NoProbes skips the DNS lookups and TLS handshakes from this machine.
	NoProbes bool
	// Preview, if set, has kOps check the plan, as far as its blockers allow. A run does that itself.
	Preview *change.Options
	// Amend, if set, changes the audit's input before it is evaluated.
	Amend func(*audit.Input) error
	// Find replaces [plan.Find].
	Find func(context.Context, plan.Problem) (plan.Plan, error)
}

// Verdict says whether a migration can start, and holds all that the answer is based on.
type Verdict struct {
	Input  audit.Input
	Report audit.Report
	// Upgrade is the part of Report that does not depend on how nodes find the API.
	Upgrade audit.Upgrade

	// Problem is based on the observed machines and on Facts. If PlanErr says why it could not be, it is based on the spec
	// alone, and Facts is nil.
	Problem plan.Problem
	Facts   []plan.Fact
	// Plan has no steps if it is refused, if there is nothing to do, or if the search failed with PlanErr.
	Plan    plan.Plan
	PlanErr error

	// Blockers have to be fixed first. A refusal of the planner is one, unless there are others.
	Blockers []audit.Finding
	// Unread lists what could not be read and may hide a blocker, one line each.
	Unread []string
	// API is the context that was tried. Unless it was used, its Err says why not.
	API preflight.API
	// ExportLacksKops is set if that context does not work, and this machine has no kOps that can export another.
	ExportLacksKops bool

	// Forecast is zero unless [Verdict.AskKops] has had the plan previewed.
	Forecast change.Forecast

	ask plan.Options
}

// CanStart reports whether there is a plan with steps that Muster can run, and nothing is known or could be hidden that forbids running it.
// It ignores Report.Denied, since a start may have other credentials, and checks that itself.
func (v Verdict) CanStart() bool {
	return len(v.Plan.Steps) > 0 && v.PlanErr == nil && len(v.Blockers)+len(v.Unread) == 0 && v.Report.Run == nil && !v.Report.ByHand
}

// IsUnknown reports whether no blocker was found, but one may be hidden in what could not be read.
func (v Verdict) IsUnknown() bool { return len(v.Unread) > 0 && len(v.Blockers) == 0 }

// IsUsageError reports whether no plan was made because of something that the operator has passed.
func (v Verdict) IsUsageError() bool { return errors.Is(v.PlanErr, cloud.ErrUsage) }

// SetPodRefusal adds to the verdict why the API server refuses the pods with which a run tests the network; empty if it admits them.
func (v *Verdict) SetPodRefusal(seen *observe.Cluster, refusal string, accepted []audit.Acceptance) {
	if refusal != v.Input.Inspection.Run.PodRefusal {
		v.Input.Inspection.Run.PodRefusal = refusal
		v.audit(seen, accepted)
	}
}

// MinutesSavedBy returns how much less a migration with a later release of kOps takes than this one and the upgrade that follows it.
// That migration is allowed if it could start, or if it needs only as many answers as this one. The cluster is not read again.
func (v Verdict) MinutesSavedBy(ctx context.Context, seen *observe.Cluster, r kops.Release, accepted []audit.Acceptance) (minutes int, isAllowed bool) {
	direct := v
	direct.ask.ToKops = r
	direct.findPlan(ctx, seen, Options{Ask: direct.ask})
	direct.audit(seen, accepted)

	needsOnlyAnswers := len(direct.Plan.Steps) > 0 && len(direct.Questions()) > 0 && len(direct.Blockers) == len(v.Blockers)
	return v.Plan.Cost.Minutes + v.Problem.UpgradeMinutes() - direct.Plan.Cost.Minutes, direct.CanStart() || needsOnlyAnswers
}

// CanPlanUpgrade reports whether the cluster has left gossip, and is one that Muster can upgrade to a release. It does not audit that.
func (v Verdict) CanPlanUpgrade(seen *observe.Cluster, r kops.Release) bool {
	v.ask.ToKops = r
	p, _, err := seen.Problem(v.ask)
	return err == nil && p.Upgrade && len(p.Blocked) == 0
}

// KopsInstead returns the release of kOps to which the fix of a blocker changes, or 0.
func (v Verdict) KopsInstead() kops.Release {
	if !slices.ContainsFunc(v.Blockers, audit.Finding.IsPlanRefusal) {
		return 0
	}
	return v.Problem.KopsInstead
}

// Warnings returns the findings that do not block the migration, and that the operator should act on before it starts.
func (v Verdict) Warnings() []audit.Finding { return v.Report.Warnings() }

// probesTimeout bounds all lookups and handshakes together.
const probesTimeout = 10 * time.Second

// Of inspects an observed cluster, audits it and plans its migration. What cannot be read is part of the verdict. It fails only
// if ctx ends, if Amend fails, or with a *kube.ConfigError if a kubeconfig or context was named and cannot be opened.
func Of(ctx context.Context, seen *observe.Cluster, o Options) (v Verdict, err error) {
	seen.Expect(o.Ask)
	if v.Input, v.API, err = inspect(ctx, seen, o); err != nil {
		return v, err
	}
	v.ExportLacksKops = v.API.Err != nil && exportOf(v.Input, o).MissingKops != ""
	if o.Amend != nil {
		if err := o.Amend(&v.Input); err != nil {
			return v, err
		}
	}
	if !o.NoProbes && seen.Cloud != nil {
		probing, cancel := context.WithTimeout(ctx, probesTimeout)
		defer cancel()
		v.Input.Probes = new(probe.Run(probing, v.Input, probe.Config{}))
		v.Input.Names.LeadToClassic = resolveNames(probing, v.Input)
	}
	v.findPlan(ctx, seen, o)
	v.audit(seen, o.Accepted)
	switch {
	case o.Preview == nil:
	case v.CanStart():
		v.askKopsIfPossible(ctx, seen, *o.Preview, o.Accepted)
	case v.CanPreviewDespiteBlockers() && o.Preview.Kops != nil:
		_ = v.AskKops(ctx, seen, *o.Preview, o.Accepted) // a blocker may be the cause, and otherwise the next audit says it
	}
	return v, ctx.Err()
}

// audit evaluates the audit's input.
func (v *Verdict) audit(seen *observe.Cluster, accepted []audit.Acceptance) {
	v.Input.Now = time.Now()
	v.Report = audit.Run(v.Input, accepted)
	switch {
	case seen.Cloud == nil: // which is the cause of most other gaps
		v.Report.Unread = []string{"the cloud: " + cmp.Or(humanize.Line(seen.WhyUnobserved()), "it was not read")}
	case !v.Report.NeedsMigration && len(v.Plan.Steps) > 0 && v.API.Err != nil: // no check needs the API, but the last steps do
		v.Report.Unread = append(v.Report.Unread, "the cluster's API: "+v.Input.APIError)
	}
	v.Blockers, v.Unread = v.Report.Blockers(), v.Report.Unread
}

// findPlan sets the planner's part of the verdict, and adds to the audit's input what the planner has found.
func (v *Verdict) findPlan(ctx context.Context, seen *observe.Cluster, o Options) {
	o.Ask.Shell, v.Input.ToKops = v.Input.Shell(), o.Ask.ToKops
	if w := v.Input.Workloads; w != nil {
		o.Ask.BalancedServices, o.Ask.LocalServices = w.BalancedServices, w.LocalServices
	}
	o.Ask.ControlPlaneAddons = v.Input.Inspection.Run.ControlPlaneAddons
	v.ask = o.Ask
	if v.Problem, v.Facts, v.PlanErr = seen.Problem(o.Ask); v.PlanErr != nil {
		v.Problem = observe.ProblemOfSpec(v.Input, o.Ask)
	}
	v.Input.ViaKops = v.Problem.Via == plan.Kops
	outline := observe.Outline(v.Problem)
	v.Upgrade = observe.CheckUpgrade(v.Input, &v.Problem)
	find := plan.Find
	if o.Find != nil {
		find = o.Find
	}
	var err error
	v.Plan, err = find(ctx, v.Problem)
	v.PlanErr = cmp.Or(v.PlanErr, err)
	v.Plan.Earlier, _ = seen.CountEndedRuns(ctx, v.Facts) // inspect has reported runs that cannot be read
	switch refused := v.Plan.Refused; {
	case seen.Cloud == nil || !v.Problem.Migrates() || len(outline.Refusals) > 0:
	case v.PlanErr != nil && slices.ContainsFunc(seen.Cloud.Gaps, func(g cloud.Gap) bool { return !g.Absent }):
		outline.Undecided = humanize.FirstLine(v.PlanErr)
	case v.PlanErr != nil:
		outline.Refusals = []string{humanize.FirstLine(v.PlanErr)}
	case refused != nil && len(refused.Settle) > 0:
		outline.Undecided = refused.Why
	case refused != nil:
		outline.Refusals = []string{refused.Why}
	}
	v.Input.Plan = outline
}
