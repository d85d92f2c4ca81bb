package reconcile

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// ReadOutages returns what the journal has of the workloads' outages. ctx is as for [RecordState], or that of [Census.Compare].
func ReadOutages(ctx context.Context) runstate.OutageLog {
	r, isOfARun := ctx.Value(recorderKey{}).(recorder)
	if !isOfARun {
		return runstate.OutageLog{}
	}

	return runstate.OutageLogOf(r.d.journal.Entries())
}

// RecordOutages journals the outages of workloads that have begun or ended. ctx is as for [ReadOutages].
func RecordOutages(ctx context.Context, note runstate.OutageNote) error {
	r, isOfARun := ctx.Value(recorderKey{}).(recorder)
	if !isOfARun {
		return nil
	}

	return r.d.appendEntry(journal.Entry{Kind: journal.Note, Step: r.Step, Action: r.Action, Result: runstate.ResultOutages}, note)
}
