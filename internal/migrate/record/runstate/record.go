package runstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Keys of a cluster's runs, relative to its prefix in the state store:
//
//	muster/lock                          who may change the cluster now
//	muster/runs/<id>/plan.json           the plan, as it was begun
//	muster/runs/<id>/journal/0000001.json
//	muster/runs/<id>/control             the operator's requests: pause, abort, approvals, limit

// LockKey returns the key of a cluster's lock.
func LockKey(cluster string) string { return store.Paths(cluster).Muster("lock") }

// RunID returns the ID of a plan's run: the first 12 digits of the plan's ID.
func RunID(f plan.File) string { return f.ID[:min(12, len(f.ID))] }

// Key returns the state store key of one part of a run's data, such as "journal" or "control".
func Key(cluster, id, part string) string {
	return store.Paths(cluster).Muster("runs", id, part)
}

// Record is what the state store holds about one run.
type Record struct {
	ID      string
	Plan    plan.File
	Entries []journal.Entry
	Control Control
}

// ErrNoRun reports that the state store has no run of the cluster. Its text follows the cluster's name.
var ErrNoRun = errors.New("has no run yet")

// Runs returns the IDs of all runs of a cluster, sorted.
func Runs(ctx context.Context, s store.Store, cluster string) ([]string, error) {
	return s.Names(ctx, store.Paths(cluster).Muster("runs"))
}

// Read reads one run by its ID. That includes a run whose plan was made with another cluster model, which can only be
// inspected; see [plan.File.Usable].
func Read(ctx context.Context, s store.Store, cluster, id string) (Record, error) {
	r := Record{ID: id}
	key := Key(cluster, id, "plan.json")
	object, err := s.Get(ctx, key)
	if err != nil {
		return r, err
	}
	if r.Plan, err = plan.ReadRecorded(ctx, store.Where(s, key), object.Data, cluster); err != nil {
		return r, err
	}
	j, err := journal.Open(ctx, s, Key(cluster, id, "journal"))
	if err != nil {
		return r, err
	}
	r.Entries = j.Entries()
	r.Control, err = ReadControl(ctx, s, cluster, id)
	return r, err
}

// readBegun reads the runs of a cluster whose journals have an entry.
func readBegun(ctx context.Context, s store.Store, cluster string) (all []Record, _ error) {
	ids, err := Runs(ctx, s, cluster)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		r, err := Read(ctx, s, cluster, id)
		if errors.Is(err, store.ErrNotFound) {
			continue // no plan.json, which is written first: never begun
		}
		if err != nil {
			return nil, fmt.Errorf("run %s of %s: %w", id, cluster, err)
		}
		if len(r.Entries) > 0 {
			all = append(all, r)
		}
	}
	return all, nil
}

// Current returns the run in progress, or the one begun last if none is, or
// [ErrNoRun].
func Current(ctx context.Context, s store.Store, cluster string) (Record, error) {
	all, err := readBegun(ctx, s, cluster)
	if len(all) == 0 {
		return Record{}, cmp.Or(err, ErrNoRun)
	}
	return slices.MaxFunc(all, func(a, b Record) int {
		return cmp.Or(cmp.Compare(inProgressRank(a), inProgressRank(b)), a.Entries[0].Time.Compare(b.Entries[0].Time))
	}), nil
}

// CountEnded counts the runs of a cluster that have ended, and whose plans were made from the given facts; see [plan.Plan.Earlier].
func CountEnded(ctx context.Context, s store.Store, cluster string, facts []plan.Fact) (n int, err error) {
	all, err := readBegun(ctx, s, cluster)
	for _, r := range all {
		if r.IsOver() && len(plan.Changed(r.Plan.Observed, facts)) == 0 {
			n++
		}
	}
	return n, err
}

// IsOver reports whether the run is done, rolled back or aborted.
func (r Record) IsOver() bool {
	p, err := Replay(r.Plan, r.Entries)
	return err == nil && p.FinalResult() != ""
}

// inProgressRank returns 1 for a run that is not over, else 0, for sorting.
func inProgressRank(r Record) int {
	if r.IsOver() {
		return 0
	}
	return 1
}

// Facts returns the latest cluster observations that the plan depends on, from the run's journal: those made when a
// step ended, when a migration, rollback or abort began, or when the plan was made.
func (r Record) Facts() ([]plan.Fact, error) {
	p, err := Replay(r.Plan, r.Entries)
	return p.Facts, err
}

// Starts returns the record of each time that the run was started or resumed, oldest first.
func (r Record) Starts() ([]journal.BegunDetail, error) {
	var all []journal.BegunDetail
	for _, e := range r.Entries {
		if e.Kind != journal.Begun {
			continue
		}
		var b journal.BegunDetail
		if err := e.Decode(&b); err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	return all, nil
}
