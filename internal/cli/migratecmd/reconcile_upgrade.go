package migratecmd

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/preflight"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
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
	if err := preflight.InspectUpgrade(ctx, seen, kube.Config{Kubeconfig: o.kubeconfig, Context: o.context}, o.apiWorks); err != nil {
		return err
	}
	in := seen.Audit()
	in.Now = time.Now()
	o.upgrade = audit.CheckUpgrade(in, cfg.Plan.Problem.To)
	return o.previewWithKops(ctx, w, cfg, in)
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
