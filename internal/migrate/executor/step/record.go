package step

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/shell"
)

// A Record is an object that a run keeps in the state store for a later process.
type Record struct {
	Key string
	// Without says what happens if the object is deleted. It is empty if the run cannot do without the object.
	Without string
}

// RunRecord returns a record that is kept beside the run's journal.
func (e *Env) RunRecord(name, without string) Record {
	return Record{runstate.Key(e.Problem.Cluster, e.Run, name), without}
}

// Evictions returns the record in which a run follows the pods that it moves.
func (e *Env) Evictions() Record {
	return e.RunRecord(runstate.EvictionsName, "Muster does not wait for the pods that it has evicted so far")
}

// ReadJSON reads a record; a missing one is no error.
func (e *Env) ReadJSON(ctx context.Context, r Record, into any) error {
	o, err := e.Store.Get(ctx, r.Key)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return nil
	case err != nil:
		return fmt.Errorf("read %s: %w", store.Where(e.Store, r.Key), err)
	}
	if err := json.Unmarshal(o.Data, into); err != nil {
		return e.damaged(r, err.Error())
	}
	return nil
}

// damaged returns the error of a record that cannot be used, with the way out.
func (e *Env) damaged(r Record, why string) error {
	next := "restore its previous version"
	if r.Without != "" {
		next += fmt.Sprintf(", or delete it, after which %s: %s", r.Without, e.deleteCommand(r))
	}
	return retry.Permanent(&store.Error{Where: store.Where(e.Store, r.Key), What: "the file is damaged (" + why + ")", Next: next})
}

func (e *Env) deleteCommand(r Record) shell.Line {
	return audit.DeleteCommand(e.Shell, e.Problem.Cloud, store.Where(e.Store, r.Key))
}

// WriteJSON stores a record, in place of what was there.
func (e *Env) WriteJSON(ctx context.Context, r Record, what any) error {
	data, err := json.Marshal(what)
	if err != nil {
		return err
	}
	if _, err := store.Update(ctx, e.Store, r.Key, func([]byte) ([]byte, error) { return data, nil }); err != nil {
		return fmt.Errorf("write %s: %w", store.Where(e.Store, r.Key), err)
	}
	return nil
}
