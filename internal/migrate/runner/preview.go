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
	// Denied says, in several lines, what the run needs and the kubeconfig does not allow; usually empty.
	Denied string
	// Refusals are all reasons for which the run would be refused. Refused is the first.
	Refusals []string
	// Unknown are the lines of Missing that say why the cluster could not be checked.
	Unknown []string
}

// Preview returns what the run would do now, and changes nothing. With shadow it also evaluates each check once.
func (r *Runner) Preview(ctx context.Context, shadow bool) (Preview, error) {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()

	steps, err := reconcile.DryRun(step.ObservingOnce(ctx), r.config, shadow)
	if err != nil {
		return Preview{}, err
	}

	p := Preview{Preview: steps, Upgrade: r.upgrade, Denied: r.denied, Refusals: r.refusals, Unknown: r.unknown}
	if r.verdict != nil {
		p.Kops = r.verdict.Forecast.Summary
	}

	p.Missing = append(p.Missing, r.missing...)
	if p.Refused != "" {
		p.Refusals = append([]string{p.Refused}, r.refusals...)
	} else if len(r.refusals) > 0 {
		p.Refused = r.refusals[0]
	}

	return p, nil
}
