package runstate

import (
	"context"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Watcher polls the run of a plan, reading each journal entry only once. It is not safe for concurrent use.
type Watcher struct {
	Store store.Store
	Plan  plan.File

	journal *journal.Journal
}

// Read fetches the watched run's latest journal and operator requests. A run that has not begun has no entries.
func (w *Watcher) Read(ctx context.Context) (r Record, err error) {
	r = Record{ID: RunID(w.Plan), Plan: w.Plan}
	cluster := w.Plan.Problem.Cluster
	if w.journal == nil {
		w.journal, err = journal.Open(ctx, w.Store, Key(cluster, r.ID, "journal"))
	} else {
		err = w.journal.Refresh(ctx)
	}
	if err != nil {
		return r, err
	}
	r.Entries = w.journal.Entries()
	r.Control, err = ReadControl(ctx, w.Store, cluster, r.ID)
	return r, err
}
