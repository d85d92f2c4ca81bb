package kopsexec

import (
	"context"
	"time"
)

// cachedSnapshot is an observation after which this process has changed nothing that a step depends on.
//
// A run observes the cluster several times between two actions. An observation is reused for as long as it took to
// make, since a new one would hardly be more current.
type cachedSnapshot struct {
	snapshot
	expires time.Time
}

// observeAndCache observes the cluster, and caches the result for [Executor.observeOrReuse]. Code that then changes the
// cluster must call [Executor.invalidateCachedSnapshot] or observe again.
func (e *Executor) observeAndCache(ctx context.Context) (snapshot, error) {
	e.invalidateCachedSnapshot()
	began := time.Now()
	w, err := e.observe(ctx)
	if err != nil {
		return snapshot{}, err
	}
	e.cached.Store(&cachedSnapshot{w, time.Now().Add(time.Since(began))})
	return w, nil
}

// observeOrReuse returns the cached observation, or else a new one.
func (e *Executor) observeOrReuse(ctx context.Context) (snapshot, error) {
	if r := e.cached.Load(); r != nil && time.Now().Before(r.expires) {
		return r.snapshot, nil
	}
	return e.observeAndCache(ctx)
}

func (e *Executor) invalidateCachedSnapshot() { e.cached.Store(nil) }
