package inventory

import (
	"context"
	"fmt"
	"sync"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// migration is the planner's result for a cluster. It is zero for a cluster with hosted DNS, which needs no migration.
type migration struct {
	plan        plan.Plan
	facts       []plan.Fact // nil unless the plan is based on the observed machines
	uncertainty string      // why it is not
	outline     audit.PlanOutline
}

// planMigration plans as muster plan cluster does or, where that fails, from the spec alone as muster plan -f does.
func (t *collector) planMigration(ctx context.Context, seen *observe.Cluster, in audit.Input) (m migration) {
	if is := in.DNSMode(); is == cluster.Public || is == cluster.Private {
		return m
	}
	problem, facts, err := seen.Problem(t.Ask)
	if err != nil {
		problem, m.uncertainty = observe.ProblemOfSpec(in, t.Ask), humanize.FirstLine(err)
	}
	if problem.To == cluster.None {
		m.outline = observe.Outline(problem)
	}
	observe.CheckUpgrade(in, &problem)
	if seen.Cloud == nil {
		m.uncertainty = "the cloud was not read"
	}
	find := t.plans.findOrReusePlan
	if t.Planned != nil && facts != nil {
		find = plan.Find
	}
	if m.plan, err = find(ctx, problem); err != nil {
		return migration{uncertainty: humanize.FirstLine(err)}
	}
	m.facts = facts
	return m
}

func (m migration) cost() *Cost {
	if len(m.plan.Steps) == 0 {
		return nil
	}
	c := &Cost{Steps: len(m.plan.Steps), Replaced: m.plan.Replaced.Total, Minutes: m.plan.Cost.Minutes, FromSpec: m.facts == nil}
	for _, s := range m.plan.Steps {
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
