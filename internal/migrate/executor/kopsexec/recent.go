package kopsexec

import (
	"context"
	"time"
)

// recentWorld is an observation after which this process has changed nothing that a step depends on.
//
// Between two actions a run asks several times what the cluster is like. One observation answers them all until it is as
// old as the time that it took, since a new one would be little more current.
type recentWorld struct {
	world
	expires time.Time
}

// observeAndKeep observes the cluster, and keeps the result for [Executor.observeOrReuse]. Whoever changes the cluster
// afterwards calls [Executor.forgetRecent], or observes again.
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

// observeOrReuse returns the recent observation, or else a new one.
func (e *Executor) observeOrReuse(ctx context.Context) (world, error) {
	if r := e.recent.Load(); r != nil && time.Now().Before(r.expires) {
		return r.world, nil
	}
	return e.observeAndKeep(ctx)
}

func (e *Executor) forgetRecent() { e.recent.Store(nil) }
