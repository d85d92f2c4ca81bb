package step

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// ObserveTimeout bounds one observation of the cluster.
const ObserveTimeout = 3 * time.Minute

// Observe is [Env.ObserveCloud], with a probe of each kops-controller whose health check is inconclusive.
func (e *Env) Observe(ctx context.Context) (Snapshot, error) {
	w, err := e.ObserveCloud(ctx)
	if err == nil {
		// A target that cannot be probed keeps the load balancer's health status, and has the error.
		_ = e.controllers.MarkAnswering(ctx, w.Cloud)
	}
	return w, err
}

// onlyObservationKey is the key of the [Snapshot] that all steps of a dry run share.
type onlyObservationKey struct{}

// ObservingOnce returns a context for a dry run, in which [Env.ObserveCloud] repeats its first result. Each step of a dry run looks at the
// cluster, and none changes it.
func ObservingOnce(ctx context.Context) context.Context {
	return context.WithValue(ctx, onlyObservationKey{}, new(atomic.Pointer[Snapshot]))
}

// ObserveCloud reads the state store and the cloud. An incomplete observation is an error.
func (e *Env) ObserveCloud(ctx context.Context) (Snapshot, error) {
	only, isDryRun := ctx.Value(onlyObservationKey{}).(*atomic.Pointer[Snapshot])
	if isDryRun && only.Load() != nil {
		return *only.Load(), nil
	}

	w, err := e.readStoreAndCloud(ctx)
	if isDryRun && err == nil {
		only.Store(&w)
	}
	return w, err
}

func (e *Env) readStoreAndCloud(ctx context.Context) (Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, ObserveTimeout)
	defer cancel()
	seen, err := observe.ReadStore(ctx, e.Store, e.Problem.Cluster)
	if err == nil && len(seen.Gaps) > 0 {
		// A read that failed once would be journaled as a fact, and the next step would find the cluster changed.
		seen, err = observe.ReadStore(ctx, e.Store, e.Problem.Cluster)
	}
	if err != nil {
		return Snapshot{}, err
	}
	if e.OldKops != nil && e.Kops != nil && seen.Version == e.OldKops.Version && seen.Version != e.Kops.Version {
		seen.MarkRestoredTo(e.Began)
	}
	if err = seen.Observe(ctx, e.Provider); err != nil {
		return Snapshot{}, err
	}
	if ctx.Err() != nil {
		// An observation cut off by a deadline is incomplete.
		return Snapshot{}, fmt.Errorf("observe %s: %w", e.Problem.Cluster, ctx.Err())
	}
	if seen.Cloud == nil {
		return Snapshot{}, fmt.Errorf("list the instances of %s: %w", e.Problem.Cluster, seen.CloudError)
	}
	if gap, incomplete := seen.Cloud.Incomplete(); incomplete {
		return Snapshot{}, fmt.Errorf("the observation of %s is incomplete: %s", e.Problem.Cluster, gap)
	}
	return Snapshot{Cluster: seen}, nil
}

// cachedSnapshot is an observation after which this process has changed nothing that a step depends on.
//
// A run observes the cluster several times between two actions. An observation is reused for as long as it took to
// make, since a new one would hardly be more current.
type cachedSnapshot struct {
	Snapshot
	expires time.Time
}

// ObserveAndCache observes the cluster, and caches the result for [Env.ObserveOrReuse]. Code that then changes the
// cluster must call [Env.InvalidateSnapshot] or observe again.
func (e *Env) ObserveAndCache(ctx context.Context) (Snapshot, error) {
	e.InvalidateSnapshot()
	began := time.Now()
	w, err := e.Observe(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	e.cached.Store(&cachedSnapshot{w, time.Now().Add(time.Since(began))})
	return w, nil
}

// ObserveOrReuse returns the cached observation, or else a new one.
func (e *Env) ObserveOrReuse(ctx context.Context) (Snapshot, error) {
	if r := e.cached.Load(); r != nil && time.Now().Before(r.expires) {
		return r.Snapshot, nil
	}
	return e.ObserveAndCache(ctx)
}

// InvalidateSnapshot makes the next [Env.ObserveOrReuse] observe the cluster.
func (e *Env) InvalidateSnapshot() { e.cached.Store(nil) }

// ProblemOf returns the planner's problem and facts for the cluster as it is now. They leave out the temporary IAM policy.
func (e *Env) ProblemOf(w Snapshot) (plan.Problem, []plan.Fact, error) {
	c, o := *w.Cluster, *w.Cloud
	c.Cloud, o.Roles = &o, slices.Clone(o.Roles)
	for i := range o.Roles {
		o.Roles[i].Policies = maps.Clone(o.Roles[i].Policies)
		delete(o.Roles[i].Policies, cluster.TemporaryPolicyName(e.Problem.Cluster))
	}
	return c.Problem(e.Problem.Options())
}
