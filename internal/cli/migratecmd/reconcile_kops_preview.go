package migratecmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// previewWithKops has kOps preview the plan, and sets o.upgrade. If a preview fails, it sets o.unpreviewed.
func (o *reconcileOptions) previewWithKops(ctx context.Context, w io.Writer, cfg *reconcile.Config, seen *observe.Cluster) error {
	check := func() {
		o.upgrade = audit.CheckUpgrade(o.verdict.Input, cfg.Plan.Problem.To, o.accepted...)
		o.upgrade.Blockers = append(o.upgrade.Blockers, audit.UnverifiableJoins(o.verdict.Input)...)
	}
	o.verdict.Input.Inspection.Previews, o.unpreviewed = audit.Previews{}, nil
	check()
	executor, runsKops := cfg.Executor.(*kopsexec.Executor)
	if !runsKops || slices.ContainsFunc(o.upgrade.Blockers, func(f audit.Finding) bool { return f.IsKopsRefusal() || !o.isDryRun() }) {
		return nil // the run is refused anyway, or kOps would repeat a blocker
	}
	p := verdict.Preview{Store: cfg.Store, Overrides: o.reader().LifecycleOverrides}
	if p.Kops, p.OldKops = executor.Binaries(); p.Kops == nil { // which the executor reports as missing
		if o.isDryRun() {
			o.upgrade.NotChecked = append(o.upgrade.NotChecked, "whether kOps accepts the spec, and what it changes: pass --kops")
		}
		return nil
	}
	if console.IsTerminal(w) {
		fmt.Fprintln(w, "muster: running previews with kOps ...")
	}
	if err := o.verdict.AskKops(ctx, seen, p, o.accepted); err != nil {
		o.unpreviewed = fmt.Errorf("could not check %w; nothing was changed, so fix that, and run the same command again", err)
		return ctx.Err()
	}
	check()
	executor.HoldUpdatesTo(o.verdict.Shown)
	if summary := o.kopsPreview(); summary != nil {
		o.upgrade.Expect = append(o.upgrade.Expect, summary.Expectations()...)
	}
	return nil
}

// kopsPreview returns nil unless kOps has accepted the spec in this process.
func (o *reconcileOptions) kopsPreview() *preview.Summary {
	if o.verdict == nil {
		return nil
	}
	return o.verdict.KopsPreview
}
