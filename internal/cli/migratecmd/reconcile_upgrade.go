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
	in := o.verdict.Input
	o.upgrade = audit.CheckUpgrade(in, cfg.Plan.Problem.To)
	o.upgrade.Blockers = append(o.upgrade.Blockers, audit.UnverifiableJoins(in)...)
	return o.previewWithKops(ctx, w, cfg, in)
}

// verdictOptions asks for the verdict on a plan that exists.
func (o *reconcileOptions) verdictOptions(ctx context.Context, p plan.Plan) verdict.Options {
	ask := verdict.Options{
		Ask: p.Problem.Options(), Contexts: verdict.NoContext, NoProbes: true, Reader: o.Shell().WithKops(o.kopsBefore),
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

func (o *reconcileOptions) isBlocked() bool {
	return len(o.upgrade.Blockers) > 0 || o.limitedUpdate != ""
}

// describeBlockers returns the message that the migration cannot start, with a line for each blocker of the upgrade.
func (o *reconcileOptions) describeBlockers() string {
	lines := lists.Map(o.upgrade.Blockers, func(f audit.Finding) string { return f.Summary(o.Name) })
	if o.limitedUpdate != "" {
		lines = append(lines, o.limitedUpdate)
	}
	return "the migration cannot start, and nothing was changed: " + strings.Join(lines, "\n  ")
}
