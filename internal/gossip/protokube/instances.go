package protokube

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"time"
)

// How long the cloud's answers are cached, so that both meshes and the daemon share one request. A worker that is
// launched in the meantime connects to this node itself.
const (
	controlPlaneMaxAge = 3 * time.Second
	workersMaxAge      = time.Minute
)

// An instanceList has the addresses of a cluster's instances, as its cloud lists them.
type instanceList struct {
	controlPlane, workers *cloudQuery
}

// newInstanceList returns cached cloud queries for the addresses of a cluster's control-plane nodes and workers.
func newInstanceList(c Cloud, cluster string) *instanceList {
	return &instanceList{
		controlPlane: newCloudQuery(controlPlaneMaxAge, func(ctx context.Context) ([]netip.Addr, error) {
			found, err := c.Seeds(ctx, cluster)
			if err == nil && len(found) == 0 {
				err = errors.New("no instances found")
			}
			return found, err
		}),
		workers: newCloudQuery(workersMaxAge, func(ctx context.Context) ([]netip.Addr, error) { return c.Workers(ctx, cluster) }),
	}
}

// problems returns a line for each query whose last attempt failed.
func (l *instanceList) problems() []string {
	if p := l.controlPlane.failure.problem("cannot list the control-plane instances; using the addresses in the hosts file as seeds"); p != "" {
		return []string{p} // the other query fails for the same reason
	}
	if p := l.workers.failure.problem("cannot list the cluster's workers"); p != "" {
		return []string{p}
	}
	return nil
}

// A cloudQuery asks the cloud for a list of addresses, and caches the answer. Safe for concurrent use.
type cloudQuery struct {
	fetch   func(context.Context) ([]netip.Addr, error)
	maxAge  time.Duration
	busy    chan struct{} // a lock that honours deadlines
	answer  atomic.Pointer[cloudAnswer]
	failure lastError // of the last attempt
}

type cloudAnswer struct {
	addrs []netip.Addr
	at    time.Time
}

func newCloudQuery(maxAge time.Duration, ask func(context.Context) ([]netip.Addr, error)) *cloudQuery {
	return &cloudQuery{fetch: ask, maxAge: maxAge, busy: make(chan struct{}, 1)}
}

// get returns the addresses, which the caller must not change.
func (q *cloudQuery) get(ctx context.Context) ([]netip.Addr, error) {
	select {
	case q.busy <- struct{}{}:
		defer func() { <-q.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if a := q.answer.Load(); a != nil && time.Since(a.at) < q.maxAge {
		return a.addrs, nil
	}
	addrs, err := q.fetch(ctx)
	if q.failure.set(err); err != nil {
		return nil, err
	}
	q.answer.Store(&cloudAnswer{addrs, time.Now()})
	return addrs, nil
}

// last returns the last answer of any age, without asking the cloud.
func (q *cloudQuery) last() (addrs []netip.Addr, ok bool) {
	if a := q.answer.Load(); a != nil {
		return a.addrs, true
	}
	return nil, false
}
