package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// specRefused is the finding of a spec that kOps refuses.
const specRefused = "MU701"

// previewWithKops has kOps check the spec as the plan will leave it, and adds the result to o.upgrade. If kOps could
// not check it, that is an error unless the run is dry or via Terraform.
func (o *reconcileOptions) previewWithKops(ctx context.Context, w io.Writer, cfg *reconcile.Config, in audit.Input) error {
	executor, viaKops := cfg.Executor.(*kopsexec.Executor)
	known := slices.ContainsFunc(o.upgrade.Blockers, func(f audit.Finding) bool { return f.ID == specRefused || !o.isDryRun() })
	if !viaKops || known { // the run is refused anyway, or kOps would repeat a blocker
		return nil
	}
	kops := executor.Kops()
	if kops == nil { // which the executor reports as missing
		if o.isDryRun() {
			o.upgrade.NotChecked = append(o.upgrade.NotChecked, "whether kOps accepts the spec, and what it changes: pass --kops")
		}
		return nil
	}
	if console.IsTerminal(w) {
		fmt.Fprintf(w, "muster: running a preview with kOps %s ...\n", kops.Version)
	}
	resources, objection, err := preview.OfPlan(ctx, kops, cfg.Store, cfg.Plan.Plan, in.Spec)
	o.limitedUpdate = objection
	viaTerraform := cfg.Plan.Problem.Via == plan.Terraform
	var refused *preview.RefusedError
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &refused):
		o.upgrade.Blockers = append(o.upgrade.Blockers, o.kopsRefusesSpecFinding(kops.Version, refused.Reason))
	case err != nil && (o.isDryRun() || viaTerraform): // generating reads less of the cloud than a preview
		o.upgrade.NotChecked = append(o.upgrade.NotChecked, fmt.Sprintf("whether kOps %s accepts the spec: %v", kops.Version, err))
	case err != nil:
		return fmt.Errorf("could not check whether kOps %s accepts the spec, and nothing was changed: %w; fix that, and run the same command again", kops.Version, err)
	case viaTerraform: // kOps lists what it would change itself, which is not what Terraform will
	default:
		edits, _ := in.UnappliedChanges() // CheckUpgrade has reported an incomplete list
		summary := preview.Sort(resources, preview.Causes{Kops: kops.Version, LastKops: in.Version, Migrates: true, Edits: edits})
		o.kopsPreview, o.upgrade.Expect = &summary, append(o.upgrade.Expect, summary.Expectations()...)
	}
	return nil
}

func (o *reconcileOptions) kopsRefusesSpecFinding(kopsVersion, reason string) audit.Finding {
	rule, _ := audit.RuleOf(specRefused)
	return audit.Finding{
		ID: specRefused, Severity: rule.Severity, Title: rule.Title, Why: rule.Why, Link: rule.Link, Blocks: audit.ToNone, ResolvedBy: audit.Unresolved,
		Subject:  o.Name,
		Observed: fmt.Sprintf("kOps %s refuses the spec: %s", kopsVersion, reason),
		Next:     "fix it with the kOps that last updated the cluster; for a field of the spec: " + o.Shell().WithKops(o.kopsBefore).Kops("edit cluster").String(),
	}
}
