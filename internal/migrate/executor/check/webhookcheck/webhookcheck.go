// Package webhookcheck checks the admission webhooks again before the control plane is replaced. Hours may have passed since the audit,
// and whatever manages a webhook may have reverted its fix.
package webhookcheck

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

const (
	notChecked = "not checked: " + audit.GapWebhooks + ": "
	unknown    = "no control-plane node is terminated, because it is unknown whether an admission webhook would block its successor: %w"
)

// Require returns an error, with the fix, if a webhook would keep the new control plane of a step from working, or if that is unknown. It
// never stops a rollback, which has to end, or a run that cannot reach the API: that run may be what brings it back, or only print commands.
func Require(ctx context.Context, env *step.Env, s plan.Planned, logf func(string)) error {
	if s.Reverts {
		return nil
	}

	var found []audit.Webhook
	err := retry.Read(ctx, 0, func() (err error) {
		found, err = read(ctx, env, s)
		return err
	})
	switch {
	case err != nil && env.IsAPIDown(ctx):
		logf(notChecked + humanize.Line(err.Error()))
		return ctx.Err()
	case kube.IsDenied(err):
		return retry.Permanent(fmt.Errorf(unknown+"; %s", err, access.Advice))
	case err != nil:
		return fmt.Errorf(unknown, err)
	}

	var blockers []error
	for _, w := range found {
		if w.BlocksControlPlane {
			blockers = append(blockers, errors.New(describe(w, env)))
		}
	}

	return retry.Permanent(errors.Join(blockers...))
}

// Advise returns the warnings about webhooks for the approval of a step, or for the start of a rollback.
func Advise(ctx context.Context, env *step.Env, s plan.Planned) (lines []string) {
	found, err := read(ctx, env, s)
	if err != nil {
		return []string{notChecked + humanize.Line(err.Error())}
	}

	for _, w := range found {
		switch {
		case w.BlocksControlPlane && !s.Reverts:
			lines = append(lines, "warning: the step will stop, because "+describe(w, env))
		case w.ThreatensControlPlane:
			lines = append(lines, "warning: "+describe(w, env))
		}
	}

	return lines
}

func describe(w audit.Webhook, env *step.Env) string {
	return fmt.Sprintf("%s (%s); %s", w, w.ID(), w.Fix(env.Shell))
}

func read(ctx context.Context, env *step.Env, s plan.Planned) ([]audit.Webhook, error) {
	if env.Kube == nil || s.ID.Replaces() != cluster.RoleControlPlane {
		return nil, nil
	}
	if s.Reverts && env.IsAPIDown(ctx) {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, observe.InspectTimeout)
	defer cancel()

	readSpec := func(ctx context.Context) (*observe.Cluster, error) {
		return observe.ReadStore(ctx, env.Store, env.Problem.Cluster)
	}

	return workloads.ReadWebhooks(ctx, kube.Reader{Client: env.Kube}, readSpec)
}
