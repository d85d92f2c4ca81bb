// Package census counts a cluster's workloads before a run, and compares them later. It serves every executor, also the one with which
// the operator drains the nodes.
package census

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// Census is the [reconcile.Census] of one run.
type Census struct {
	env    *step.Env
	record step.Record
}

// New returns the census of a run. It makes no API calls.
func New(env *step.Env) Census {
	return Census{env, env.RunRecord("census.json", "the workloads are not compared with those before the run")}
}

// Take implements [reconcile.Census].
func (c Census) Take(ctx context.Context) error {
	pods, err := c.listPods(ctx)
	if err != nil {
		return err
	}
	return retry.Call(ctx, func() error { return c.env.WriteJSON(ctx, c.record, workload.TakeCensus(pods)) })
}

// Compare implements [reconcile.Census].
func (c Census) Compare(ctx context.Context) (total int, short []roll.Failure, _ error) {
	var before workload.Census
	if err := retry.Call(ctx, func() error { return c.env.ReadJSON(ctx, c.record, &before) }); err != nil {
		return 0, nil, err
	}
	if before.Workloads == nil {
		return 0, nil, reconcile.ErrNoCensus
	}

	loadEvictions := func(ctx context.Context, value any) error { return c.env.ReadJSON(ctx, c.env.Evictions(), value) }
	if err := retry.Call(ctx, func() error { return before.AddLater(ctx, loadEvictions) }); err != nil {
		return 0, nil, err
	}

	pods, err := c.listPods(ctx)
	if err != nil {
		return 0, nil, err
	}
	return len(before.Workloads), before.Compare(ctx, c.env.Kube, pods), nil
}

func (c Census) listPods(ctx context.Context) (pods []workload.Pod, err error) {
	if c.env.Kube == nil {
		return nil, step.ErrNoKube
	}

	err = retry.Call(ctx, func() error {
		pods = nil
		return c.env.EachPod(ctx, func(p *corev1.Pod) { pods = append(pods, workload.Summarize(p)) })
	})
	return pods, err
}
