package inventory

import (
	"context"
	"fmt"
	"sync"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// costOf returns the cost of a verdict's plan; nil if it has no steps.
func costOf(v verdict.Verdict) *Cost {
	if len(v.Plan.Steps) == 0 {
		return nil
	}
	c := &Cost{Steps: len(v.Plan.Steps), Replaced: v.Plan.Replaced.Total, Minutes: v.Plan.Cost.Minutes, FromSpec: v.Facts == nil}
	for _, s := range v.Plan.Steps {
		c.DowntimeMinutes += s.Downtime.Minutes
	}
	return c
}

// maxCachedPlans bounds the plans that are remembered, some tens of KiB each.
const maxCachedPlans = 128

// planCache runs one search for all problems that differ only in the cluster's name. The search is most of the work for
// a cluster, and most fleets are made from a few templates. The cached plans name no cluster, and are used only for
// their cost.
type planCache struct {
	mu    sync.Mutex // guards plans
	plans map[string]func() (plan.Plan, error)
}

func (s *planCache) findOrReusePlan(ctx context.Context, p plan.Problem) (plan.Plan, error) {
	p.Cluster = "the cluster"
	shape := fmt.Sprintf("%#v", p)
	s.mu.Lock()
	find, known := s.plans[shape]
	if !known {
		if s.plans == nil || len(s.plans) == maxCachedPlans {
			s.plans = map[string]func() (plan.Plan, error){}
		}
		find = sync.OnceValues(func() (plan.Plan, error) { return plan.Find(ctx, p) })
		s.plans[shape] = find
	}
	s.mu.Unlock()
	return find()
}
