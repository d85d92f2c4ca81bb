package web

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/migrate/show/status"
)

// outageEvery is how often the cloud is asked about an outage that no process watches.
const outageEvery = 30 * time.Second

// run is a snapshot of a cluster's current run.
type run struct {
	runstate.Status
	account
	alive     bool // a process held the lock
	migration report.Migration
	problem   plan.Problem
	facts     []plan.Fact
	noticed   time.Time // when the journal was last seen to grow, by this machine's clock
}

// account is what muster status says about a run. It is computed when the run is read, so that no request waits for it.
type account struct {
	state             journal.RunState
	headline          string
	stop              runstate.Stop
	workloads         runstate.WorkloadTable
	rows, suggestions runstate.Rows
	// unobserved is why the cloud could not tell whether an outage lasts.
	unobserved error
}

// follower follows the runs of one cluster.
type follower struct {
	cfg     *Config
	store   store.Store
	cluster string

	tried   time.Time
	ids     []string // of all runs, when the current one was picked
	watcher runstate.Watcher
	run     *run // the last that could be read

	// reader and unsafe are costly, and are kept for as long as the run is at the same moment.
	moment moment
	reader status.Reader
	unsafe *plan.FileError
	outage observedOutage
}

// A moment changes whenever a run does something.
type moment struct {
	run     string
	entries int
	state   journal.State
	alive   bool
}

// observedOutage is the cloud's last answer about an outage.
type observedOutage struct {
	outage *journal.Outage // nil if the API is back
	err    error
	at     time.Time
}

// refresh reads the journal of the cluster's current migration run into f.run, unless it cannot have changed.
func (f *follower) refresh(ctx context.Context) error {
	defer func() { f.tried = time.Now() }()

	ids, err := runstate.Runs(ctx, f.store, f.cluster)
	switch {
	case err != nil:
		return err
	case f.hasLostRun(ids):
		return fmt.Errorf("run %s is unfinished, but %s no longer has it", f.run.Run, f.store.URL())
	case len(ids) == 0:
		f.run = nil
		return nil
	}

	// Read the lock first: once it is free, the journal shows how its holder ended.
	l, err := lock.Inspect(ctx, f.store, runstate.LockKey(f.cluster))
	if err != nil {
		return err
	}

	// Only the lock's holder writes to a journal, and only to one.
	same := f.run != nil && slices.Equal(ids, f.ids) && l.Since.Equal(f.run.Lock.Since)
	var record runstate.Record
	switch {
	case same && f.run.Over == "":
		record, err = f.watcher.Read(ctx)
	case same && !f.run.alive:
		return nil
	default:
		if record, err = runstate.Current(ctx, f.store, f.cluster); err == nil {
			f.watcher = runstate.Watcher{Store: f.store, Plan: record.Plan}
		}
	}

	if errors.Is(err, runstate.ErrNoRun) {
		f.run = nil
		return nil
	}
	if err != nil {
		return err
	}

	return f.setCurrentRun(ctx, record, l, ids)
}

// hasLostRun reports whether an unfinished run is missing from the IDs that the store has now, and no new run has taken its place.
func (f *follower) hasLostRun(ids []string) bool {
	if f.run == nil || f.run.Over != "" {
		return false
	}

	isNew := func(id string) bool { return !slices.Contains(f.ids, id) }

	return !slices.Contains(ids, f.run.Run) && !slices.ContainsFunc(ids, isNew)
}

// setCurrentRun builds f.run from a migration's journal and lock. ids are those of all the cluster's runs.
func (f *follower) setCurrentRun(ctx context.Context, record runstate.Record, l lock.State, ids []string) (err error) {
	now := &run{alive: l.Alive(time.Now()), problem: record.Plan.Problem, noticed: time.Now()}
	if now.Status, err = record.Status(l); err != nil {
		return err
	}
	if now.facts, err = record.Facts(); err != nil {
		return err
	}
	if now.migration, err = report.FromRecord(record, l, time.Now()); err != nil {
		return err
	}
	if now.account, err = f.readAccount(ctx, status.Run{Record: record, Status: now.Status}); err != nil {
		return err
	}

	switch {
	case f.run != nil && f.run.migration.Journal == now.migration.Journal:
		now.noticed = f.run.noticed
	case f.tried.IsZero() && now.migration.Ended.Before(now.noticed):
		now.noticed = now.migration.Ended // the run predates the board
	}
	f.run, f.ids = now, ids

	return nil
}

// readAccount does what muster status does in a terminal.
func (f *follower) readAccount(ctx context.Context, r status.Run) (a account, err error) {
	a.state, err = r.Record.State(r.Status.Lock, time.Now())
	if err != nil {
		return a, err
	}

	now := moment{r.Record.ID, len(r.Record.Entries), a.state.State, r.Status.Lock.Alive(a.state.AsOf)}
	if now != f.moment {
		if r.Reader, err = f.readerOf(ctx, r.Record); err != nil {
			return a, err
		}
		f.reader, f.unsafe, f.outage = r.Reader, r.CheckResumable(ctx, a.state.AsOf), observedOutage{}
	}
	if ctx.Err() != nil { // the check may have been cut short
		return a, ctx.Err()
	}
	f.moment, r.Reader, r.Unsafe = now, f.reader, f.unsafe

	if r.HasUnwatchedOutage(a.state) && f.cfg.RefreshOutage != nil {
		a.state.Outage, a.unobserved = f.observeOutage(ctx, *a.state.Outage)
	}

	v := r.ReadView(ctx, f.store, a.state)
	a.headline, a.stop, a.workloads, a.rows, a.suggestions = v.Headline(), v.Stop, v.Workloads(), v.Facts(), v.Suggestions()

	return a, nil
}

// readerOf returns how the commands of a run read on a page. They will be pasted into a terminal, where the top-level commands ask first.
func (f *follower) readerOf(ctx context.Context, record runstate.Record) (status.Reader, error) {
	c := runstate.Commands{Target: f.cfg.Shell(f.store.URL(), f.cluster), Short: true, Asks: true, Run: record.ID}
	if f.cfg.CompleteCommands == nil {
		return status.Reader{Commands: c, Kubectl: c.Target}, nil
	}

	return f.cfg.CompleteCommands(ctx, c, record)
}

// observeOutage returns what the cloud has last said about the journal's outage.
func (f *follower) observeOutage(ctx context.Context, journaled journal.Outage) (*journal.Outage, error) {
	if time.Since(f.outage.at) >= outageEvery {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout) // the store's other clusters wait for this one
		defer cancel()

		f.outage.outage, f.outage.err = f.cfg.RefreshOutage(ctx, f.store, f.cluster, journaled)
		f.outage.at = time.Now()
	}

	return f.outage.outage, f.outage.err
}
