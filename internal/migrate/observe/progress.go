package observe

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// ReadProgress returns where the cluster's unfinished run is; nil if it has none.
func (c *Cluster) ReadProgress(ctx context.Context) (*audit.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
	defer cancel()
	record, err := runstate.Current(ctx, c.store, c.Spec.Name)
	if errors.Is(err, runstate.ErrNoRun) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	at, err := record.Status(lock.State{})
	if err != nil || at.Over != "" {
		return nil, err
	}
	p := &audit.Progress{Steps: len(record.Plan.Steps), KeepsDNSController: slices.Contains(at.Temporary, plan.StepKeepDNSController)}
	switch next, unfinished := at.Next(); {
	case !unfinished: // a rollback to an earlier step is complete
		p.Step = at.Reached + 1
	case at.Pass.Direction == journal.Forward:
		p.Step = next.Number
	default:
		p.Step, p.Steps, p.Rollback = at.Pass.Done+1, len(at.Pass.Steps), true
	}
	return p, nil
}

// CountEndedRuns returns [plan.Plan.Earlier] for a plan that is made from facts.
func (c *Cluster) CountEndedRuns(ctx context.Context, facts []plan.Fact) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
	defer cancel()
	return runstate.CountEnded(ctx, c.store, c.Spec.Name, facts)
}
