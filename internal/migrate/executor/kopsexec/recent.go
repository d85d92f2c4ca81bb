package kopsexec

import (
	"context"
	"time"
)

// cachedSnapshot is an observation after which this process has changed nothing that a step depends on.
//
// A run observes the cluster several times between two actions. An observation is reused for as long as it took to
// make, since a new one would hardly be more current.
type recentWorld struct {
	world
	expires time.Time
}

// observeAndCache observes the cluster, and caches the result for [Executor.observeOrReuse]. Code that then changes the
// cluster must call [Executor.invalidateCache] or observe again.
func (e *Executor) observeAndKeep(ctx context.Context) (world, error) {
	e.forgetRecent()
	began := time.Now()
	seen, bridged, err := e.observe(ctx)
	if err != nil {
		return world{}, err
	}
	w := world{Cluster: seen, bridged: bridged}
	e.recent.Store(&recentWorld{w, time.Now().Add(time.Since(began))})
	return w, nil
}

// observeOrReuse returns the cached observation, or else a new one.
func (e *Executor) observeOrReuse(ctx context.Context) (world, error) {
	if r := e.recent.Load(); r != nil && time.Now().Before(r.expires) {
		return r.world, nil
	}
	return e.observeAndKeep(ctx)
}

func (e *Executor) forgetRecent() { e.recent.Store(nil) }
