// Package census counts a cluster's workloads before a run, and compares them later. It serves every executor, also the one with which
// the operator drains the nodes.
package census

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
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
	err := retry.Call(ctx, func() (err error) {
		before, err = c.read(ctx)
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	if before.Workloads == nil {
		return 0, nil, reconcile.ErrNoCensus
	}

	listed := time.Now()
	pods, err := c.listPods(ctx)
	if err != nil {
		return 0, nil, err
	}

	// An outage may outlast its roll. Where the operator drains the nodes, these few observations would measure nothing.
	if isMeasured := !reconcile.ReadOutages(ctx).Began.IsZero(); isMeasured {
		if err := c.NewMeter().Observe(ctx, roll.Snapshot{Time: listed}, pods); err != nil {
			return 0, nil, err
		}
	}

	return len(before.Workloads), before.Compare(ctx, c.env.Kube, pods), nil
}

// NewMeter returns what journals the outages of the workloads. Its contexts are as for [reconcile.ReadOutages]. It makes no API calls.
func (c Census) NewMeter() *workload.Meter {
	load := func(ctx context.Context) (workload.Census, runstate.OutageLog) {
		ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
		defer cancel()
		before, _ := c.read(ctx) // without it, the meter knows the workloads that work now

		return before, reconcile.ReadOutages(ctx)
	}

	return workload.NewMeter(workload.MeterConfig{Client: c.env.Kube, Load: load, Record: reconcile.RecordOutages})
}

// read returns the census with the workloads that were deployed later; zero if none was taken.
func (c Census) read(ctx context.Context) (before workload.Census, _ error) {
	if err := c.env.ReadJSON(ctx, c.record, &before); err != nil || before.Workloads == nil {
		return before, err
	}

	err := before.AddLater(ctx, func(ctx context.Context, value any) error { return c.env.ReadJSON(ctx, c.env.Evictions(), value) })
	return before, err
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
