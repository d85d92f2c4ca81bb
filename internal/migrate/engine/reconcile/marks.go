package reconcile

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// A NodeMarker is an [Executor] whose marks on workers may outlast a step.
type NodeMarker interface {
	// UnmarkNodes removes them, before a run ends in any direction. It calls checkLock before it changes anything.
	UnmarkNodes(ctx context.Context, checkLock func(context.Context) error) error
}

// unmarkNodes removes the executor's marks, if the run has come as far as the workers. Every run must be able to end, so a failure is only
// reported. It returns an error if the run was interrupted.
func (d *driver) unmarkNodes(ctx context.Context) error {
	replacesWorkers := func(s plan.Planned) bool { return s.ID.Replaces() == cluster.RoleNode }

	marker, ok := d.Executor.(NodeMarker)
	if !ok || !slices.ContainsFunc(d.Plan.Steps[:d.pos.Reached], replacesWorkers) {
		return nil
	}

	err := marker.UnmarkNodes(ctx, d.checkLock)
	if err != nil && ctx.Err() == nil {
		d.Progress.Note(err.Error())
	}

	return context.Cause(ctx)
}
