package statestore

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// CloudTimeout bounds what a command asks of a cloud, unless its flags say otherwise.
const CloudTimeout = 2 * time.Minute

// Observe reads a cluster from the state store and observes its cloud. It fails if the spec cannot be read, or if the
// credentials or the endpoint are invalid. If the cloud denies access or does not answer, the result has only the state
// store's part.
func (f *Flags) Observe(ctx context.Context, s console.Streams, timeout time.Duration) (*observe.Cluster, error) {
	reading, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	st, err := f.Open(reading, s) // already calls the cloud: s3.Open asks where the bucket is
	if err != nil {
		return nil, err
	}
	wait := s.BeginWait("Reading " + f.Name + " from the state store")
	seen, err := observe.ReadStore(reading, st, f.Name)
	wait.End()
	if errors.Is(err, cloud.ErrUsage) {
		err = console.UsageError{Err: err}
	}
	if err != nil {
		return nil, f.withClusterNames(reading, st, err)
	}
	s.WarnUnknown(seen.Spec)
	return seen, ObserveCloud(ctx, s, seen, timeout)
}

// ObserveCloud observes a cluster's cloud. It fails if the credentials or the endpoint are invalid. If the cloud denies
// access or does not answer, c.Cloud is nil and c records the reason.
func ObserveCloud(ctx context.Context, s console.Streams, c *observe.Cluster, timeout time.Duration) error {
	provider, err := runner.BackendsOf(ctx).Cloud(ctx, c.Spec, timeout)
	switch {
	case errors.Is(err, cloud.ErrUsage):
		return console.UsageError{Err: err}
	case err != nil:
		c.CloudError = err
		return nil
	}

	wait := s.BeginWait("Reading " + c.Spec.Name + " from its cloud")
	defer wait.End()
	observing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := c.Observe(observing, provider); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return console.UsageError{Err: err}
	}
	return nil
}

// Problem returns the migration planner's input for an observed cluster, and the facts that it is based on.
func Problem(seen *observe.Cluster, ask plan.Options) (plan.Problem, []plan.Fact, error) {
	problem, facts, err := seen.Problem(ask)
	if errors.Is(err, cloud.ErrUsage) {
		err = console.UsageError{Err: err}
	}
	return problem, facts, err
}
