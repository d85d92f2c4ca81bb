package migratecmd

import (
	"context"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// beginsMigration reports whether the run is about to take the first step of a migration. A later start is not checked again:
// its blockers may be the run's own doing, and a run that has begun must be able to end.
func (o *reconcileOptions) beginsMigration(cfg reconcile.Config) bool {
	at := o.history.status
	return cfg.Direction == journal.Forward && cfg.Plan.Problem.To != cluster.Gossip && len(cfg.Plan.Steps) > 0 &&
		at.Over == "" && at.Reached == 0 && !at.Begun && at.Control.Abort == nil
}

// checkUpgrade repeats the checks of muster plan, whose findings may have changed since and which a plan of an earlier release
// has not had. It sets o.upgrade.
func (o *reconcileOptions) checkUpgrade(ctx context.Context, w io.Writer, cfg *reconcile.Config, seen *observe.Cluster) error {
	if o.verdict == nil {
		v, err := verdict.Of(ctx, seen, o.verdictOptions(ctx, cfg.Plan.Plan))
		if err != nil {
			return err
		}
		o.verdict = &v
		findings.Warn(w, v)
		if v.Problem.DespiteTerraform != "" { // an earlier release made such plans unasked
			console.Warnf(w, "%s", v.Problem.TerraformRisk())
		}
	}
	return o.previewWithKops(ctx, w, cfg, seen)
}

// reader returns how the fixes of findings reach the cluster.
func (o *reconcileOptions) reader() shell.Target {
	t := o.Shell().WithKops(o.kopsBefore)
	t.LifecycleOverrides = strings.Join(o.overrides, ",")
	return t
}

// verdictOptions asks for the verdict on a plan that exists.
func (o *reconcileOptions) verdictOptions(ctx context.Context, p plan.Plan) verdict.Options {
	ask := verdict.Options{
		Ask: p.Problem.Options(), Contexts: verdict.NoContext, NoProbes: true, Reader: o.reader(), Accepted: o.accepted,
		Find: func(context.Context, plan.Problem) (plan.Plan, error) { return p, nil },
	}
	if o.apiWorks {
		ask.API, ask.Contexts = o.kubeFlags(), verdict.AnyContext
	}
	if o.kopsBefore == "" {
		ask.FindKops = verdict.InstalledKops(ctx)
	}
	return ask
}

func (o *reconcileOptions) isBlocked() bool { return len(o.upgrade.Blockers) > 0 }

// describeBlockers returns the message that the migration cannot start, with a line for each blocker of the upgrade.
func (o *reconcileOptions) describeBlockers() string {
	lines := lists.Map(o.upgrade.Blockers, func(f audit.Finding) string { return f.Summary(o.Name) })
	return "the migration cannot start, and nothing was changed: " + strings.Join(lines, "\n  ")
}
