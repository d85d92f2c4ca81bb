package runner

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// previewTimeout bounds a preview.
const previewTimeout = 10 * time.Minute

// A Preview is what a run would do, and what keeps it from starting.
type Preview struct {
	reconcile.Preview
	// Upgrade is zero unless the migration is about to begin.
	Upgrade audit.Upgrade
	// Kops is nil unless kOps has accepted the spec in this process.
	Kops *preview.Summary
	// Denied is what the run needs and the kubeconfig does not allow, such as "evict pods".
	Denied []string
}

// Preview returns what the run would do now, and changes nothing. With shadow it also evaluates each check once.
func (r *Runner) Preview(ctx context.Context, shadow bool) (Preview, error) {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()

	steps, err := reconcile.DryRun(step.ObservingOnce(ctx), r.config, shadow)
	if err != nil {
		return Preview{}, err
	}

	p := Preview{Preview: steps, Upgrade: r.upgrade, Denied: r.denied}
	if r.verdict != nil {
		p.Kops = r.verdict.Forecast.Summary
	}

	p.Missing = append(p.Missing, r.missing...)
	if p.Refused == "" {
		p.Refused = r.refused
	}

	return p, nil
}
