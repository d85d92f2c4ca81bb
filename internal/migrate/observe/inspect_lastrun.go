package observe

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// inspectLastRun reads whether a rollback by Muster has reverted the spec. It needs the result of inspectLastUpdate.
func (c *Cluster) inspectLastRun(ctx context.Context, from Sources) {
	if !c.Audit().NeedsLastRun() {
		return
	}
	record, err := runstate.Current(ctx, from.Store, c.Spec.Name)
	if err == nil {
		c.Inspection.LastRun, err = summarizeLastRunOutcome(record)
	}
	if err != nil && !errors.Is(err, runstate.ErrNoRun) {
		c.AddInspectionGap("whether the spec was reverted, or a rollback is in progress", "read Muster's last run: "+humanize.Line(err.Error()))
	}
}

func summarizeLastRunOutcome(record runstate.Record) (run audit.LastRun, err error) {
	at, err := record.Status(lock.State{})
	if err != nil {
		return run, err
	}
	reverts := slices.ContainsFunc(at.Pass.Steps, func(s plan.Planned) bool { return s.ID.SpecEdit().Reverts })
	_, unfinished := at.Next()
	run.Reverting, run.Reverted = reverts && unfinished, reverts && !unfinished
	if at.Over == runstate.EndedDone && record.Plan.Problem.To == cluster.None {
		run.ReachedNone = record.Entries[len(record.Entries)-1].Time
	}
	return run, nil
}
