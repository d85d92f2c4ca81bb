package kopsexec

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/roll"
	"github.com/muster-dev/muster/internal/migrate/roll/drain"
)

// requestTimeout bounds one change of a Node.
const requestTimeout = time.Minute

// rollCluster is the [roll.Cluster] of one step.
type rollCluster struct {
	*Executor
	step plan.Planned // zero for a validation outside any step
	// first and last are the first and the latest complete observation.
	first, last atomic.Pointer[snapshot]
	// log reports a step's progress. notChecked is the set of skipped checks that were already logged.
	log        func(string)
	notChecked sync.Map
}

// Observe returns a snapshot of the instance groups, their instances and their Nodes for a rolling replacement.
func (c *rollCluster) Observe(ctx context.Context) (roll.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*observeTimeout)
	defer cancel()
	w, err := c.observeAndCache(ctx)
	if err != nil {
		return roll.Snapshot{}, err
	}
	s, err := c.buildRollSnapshot(ctx, w)
	if err != nil {
		return roll.Snapshot{}, errors.New(humanize.Line(err.Error()))
	}
	c.first.CompareAndSwap(nil, &w)
	c.last.Store(&w)
	return s, nil
}

// Drain cordons a node and evicts its pods, retrying errors within DrainWithin. Blocked pods are a definite result.
func (c *rollCluster) Drain(ctx context.Context, node string, log func(string)) error {
	began := time.Now()
	for {
		left := c.DrainWithin - time.Since(began)
		err := drain.Node(ctx, drain.Config{Client: c.Kube, Timeout: max(left, time.Second), RetryInterval: min(c.Poll, drain.DefaultRetryInterval)}, node, log)
		blocked, _ := errors.AsType[*drain.BlockedError](err)
		if err == nil || ctx.Err() != nil || left <= 0 || blocked != nil && len(blocked.Pods) > 0 {
			return err
		}
		log("retrying the drain: " + humanize.Line(err.Error()))
		select {
		case <-time.After(c.Poll):
		case <-ctx.Done():
		}
	}
}

// Uncordon makes a node schedulable again if Muster's drain has cordoned it.
func (c *rollCluster) Uncordon(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return drain.Uncordon(ctx, c.Kube, node)
}

// Taint adds or removes the taint that marks a node as scheduled for replacement.
func (c *rollCluster) Taint(ctx context.Context, node string, tainted bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return drain.MarkScheduled(ctx, c.Kube, node, tainted)
}
