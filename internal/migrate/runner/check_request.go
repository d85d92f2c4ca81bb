package runner

import (
	"cmp"
	"context"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
)

func (r *Runner) checkPlan(context.Context) error {
	if why := r.config.Plan.Problem.WhyManual(); why != "" {
		return &reconcile.RefusedError{Why: why}
	}
	return nil
}

func (r *Runner) checkFlags(context.Context) error {
	return cmp.Or(r.request.checkTerraform(r.config.Plan.Problem), r.request.checkHandover())
}

// checkSpec sets r.stored.
func (r *Runner) checkSpec(ctx context.Context) (err error) {
	r.stored, err = ReadCluster(ctx, r.request.Store, r.request.Shell.Name)
	if err != nil {
		return err
	}

	spec := r.stored.Features.Spec
	r.config.Shell.Region = r.stored.Spec.AWSRegion()
	if err := r.request.CheckOverrides(spec); err != nil {
		return err
	}

	r.config.Shell.LifecycleOverrides = r.config.Plan.Problem.Via.LifecycleOverrides(spec, r.reader().LifecycleOverrides)
	return nil
}
