package runner

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// findKops sets the kops binaries. They get a kubeconfig in which the verified context has the cluster's name.
func (r *Runner) findKops(ctx context.Context) (err error) {
	o, p := r.request.Options, r.config.Plan.Problem
	r.kops, r.noKops = r.backends.Kops.Find(ctx, o.Kops, r.request.State, p.Release())
	switch {
	case r.noKops == nil || o.Kops == "":
	case !o.Remembered.Kops:
		return &InputError{r.noKops}
	default: // the executor reports a missing binary if a step needs it
		r.warnf("the --kops that the run remembers is not used: %v", r.noKops)
		r.kops, r.noKops = r.backends.Kops.Find(ctx, "", r.request.State, p.Release())
	}

	if o.KopsBefore != "" {
		r.oldKops, err = r.findOldKops(ctx)
		switch {
		case err == nil:
		case !o.Remembered.KopsBefore:
			return inputErrorf("--kops-before: %w", err)
		default:
			r.warnf("the --kops-before that the run remembers is not used: %v", err)
		}
	}

	if r.request.DryRun {
		return nil
	}

	var kubeconfig string
	kubeconfig, r.removeAlias, err = r.api.Alias(p.Cluster)
	if err != nil {
		return err
	}

	for _, k := range []*kopsbin.Kops{r.kops, r.oldKops} {
		if k != nil {
			k.Kubeconfig = kubeconfig
		}
	}
	return nil
}

func (r *Runner) findOldKops(ctx context.Context) (*kopsbin.Kops, error) {
	file := r.config.Plan
	return r.backends.Kops.FindForRollback(ctx, r.request.KopsBefore, r.request.State, file.Problem.To, r.stored.Spec, file.KopsVersion())
}

// checkKopsPatch refuses a kops binary whose regressions would harm the cluster, and warns of one that has others.
func (r *Runner) checkKopsPatch(context.Context) error {
	if r.kops == nil {
		return nil
	}

	warning, err := r.kops.CheckPatch(r.stored.Features.Spec)
	if err != nil {
		return &InputError{err}
	}
	if warning != "" {
		r.reporter.Warn(warning)
	}
	return nil
}
