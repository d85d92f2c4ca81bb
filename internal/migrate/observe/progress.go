package observe

import (
	"context"
	"errors"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// ReadProgress returns where the cluster's unfinished run is; nil if it has none.
func (c *Cluster) ReadProgress(ctx context.Context) (*audit.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
	defer cancel()
	record, err := reconcile.Current(ctx, c.store, c.Spec.Name)
	if errors.Is(err, reconcile.ErrNoRun) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	at, err := record.Status(lock.State{})
	if err != nil || at.Over != "" {
		return nil, err
	}
	next, unfinished := at.Next()
	switch {
	case !unfinished: // a rollback to an earlier step is complete
		return &audit.Progress{Step: at.Reached + 1, Steps: len(record.Plan.Steps)}, nil
	case at.Pass.Direction == journal.Forward:
		return &audit.Progress{Step: next.Number, Steps: len(record.Plan.Steps)}, nil
	}
	return &audit.Progress{Step: at.Pass.Done + 1, Steps: len(at.Pass.Steps), Rollback: true}, nil
}
