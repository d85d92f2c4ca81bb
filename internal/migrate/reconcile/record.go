package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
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

// runKey returns the state store key of one part of a run's data, such as "journal" or "control".
func runKey(cluster, id, part string) string {
	return store.Paths(cluster).Muster("runs", id, part)
}

// Record is what the state store holds about one run.
type Record struct {
	ID      string
	Plan    plan.File
	Entries []journal.Entry
	Control Control
}

// ErrNoRun reports that the state store has no run of the cluster.
var ErrNoRun = errors.New("no plan has been started")

// Runs returns the IDs of all runs of a cluster, sorted.
func Runs(ctx context.Context, s store.Store, cluster string) ([]string, error) {
	return s.Names(ctx, store.Paths(cluster).Muster("runs"))
}

// Read reads one run by its ID. That includes a run whose plan was made with another cluster model, which can only be
// inspected; see [plan.File.Usable].
func Read(ctx context.Context, s store.Store, cluster, id string) (Record, error) {
	r := Record{ID: id}
	key := runKey(cluster, id, "plan.json")
	object, err := s.Get(ctx, key)
	if err != nil {
		return r, err
	}
	if r.Plan, err = plan.ReadRecorded(ctx, store.Where(s, key), object.Data, cluster); err != nil {
		return r, err
	}
	j, err := journal.Open(ctx, s, runKey(cluster, id, "journal"))
	if err != nil {
		return r, err
	}
	r.Entries = j.Entries()
	r.Control, err = readControl(ctx, s, cluster, id)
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
		if inProgressRank(r) == 0 && len(plan.Changed(r.Plan.Observed, facts)) == 0 {
			n++
		}
	}
	return n, err
}

// inProgressRank returns 1 for a run that is not over, else 0, for sorting.
func inProgressRank(r Record) int {
	if p, err := replay(r.Plan, r.Entries); err == nil && p.finalResult() != "" {
		return 0
	}
	return 1
}

// Status is a run's progress, for display.
type Status struct {
	Cluster string `json:"cluster"`
	Run     string `json:"run"`
	Plan    string `json:"plan"` // the plan's whole ID
	// Pass is the current pass.
	Pass Pass `json:"-"`
	// Over is done, returned or aborted; empty while something is left to do.
	Over string `json:"over,omitempty"`
	// Ended and Why are how the last process ended, if it recorded that.
	Ended string `json:"ended,omitempty"`
	Why   string `json:"why,omitempty"`
	// Begun reports whether the next step has been begun.
	Begun bool `json:"begun"`
	// Reached is the last step of the plan that was begun and not undone; 0 if none.
	Reached int `json:"reached"`
	// Temporary has the IDs of the steps whose temporary changes may be in place.
	Temporary []plan.StepID `json:"bridges"`
	// Lock names who holds the cluster's lock, or held it last.
	Lock    lock.State `json:"lock"`
	Control Control    `json:"control"`

	outage *journal.Outage
}

// Outage returns what the run knows of an API that is down; nil if it works, as far as the run knows.
func (s Status) Outage() *journal.Outage { return s.outage }

// Next returns the next step; false after the last.
func (s Status) Next() (plan.Planned, bool) {
	if s.Pass.Done >= len(s.Pass.Steps) {
		return plan.Planned{}, false
	}
	return s.Pass.Steps[s.Pass.Done], true
}

// Status derives a run's progress. l is the state of the cluster's lock.
func (r Record) Status(l lock.State) (Status, error) {
	p, err := replay(r.Plan, r.Entries)
	if err != nil {
		return Status{}, fmt.Errorf("journal of run %s: %w", r.ID, err)
	}
	return Status{
		Cluster: r.Plan.Problem.Cluster, Run: r.ID, Plan: r.Plan.ID, Pass: p.pass, Over: p.finalResult(), Ended: p.ended, Why: p.why,
		Begun: p.begun, Reached: p.reached, Lock: l, Control: r.Control, outage: p.outage,
		Temporary: lists.Map(p.temporary, func(s plan.Planned) plan.StepID { return s.ID }),
	}, nil
}
