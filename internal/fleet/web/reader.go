package web

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
)

const (
	// idlePerPoll is how many idle clusters are read in a poll, on average, so that a large fleet costs no more
	// requests than a small one.
	idlePerPoll = 25
	// storeTimeout is how long a store may be unresponsive before pages show a warning.
	storeTimeout = 15 * time.Second
	// roundTimeout bounds reading a store's journals, of which one may have ten thousand entries.
	roundTimeout = 2 * time.Minute
)

// reader reads the journals of one store for a board.
type reader struct {
	board     *Board
	store     store.Store
	lab       bool
	followers map[string]*follower // by cluster
}

func (r *reader) refreshClustersOfStore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	r.board.setWarning("The data from "+r.store.URL()+" may be out of date", r.readFleetAndLabs(ctx))
	members := r.board.clustersOf(r.store)
	rest := time.Duration(len(members)/idlePerPoll) * pollInterval
	followers := make(map[string]*follower, len(members))
	var g errgroup.Group
	g.SetLimit(inventory.DefaultParallel)
	for _, m := range members {
		f := cmp.Or(r.followers[m.Name], &follower{store: r.store, cluster: m.Name})
		followers[m.Name] = f
		if quiet := (m.run == nil || m.run.Over != "") && time.Since(m.lastRequest) > viewerTimeout; quiet && time.Since(f.tried) < rest {
			continue
		}
		g.Go(func() error {
			readError := ""
			if err := f.refresh(ctx); err != nil {
				readError = err.Error()
			}
			r.board.updateCluster(m.id(), func(m *clusterState) { m.run, m.readError = f.run, readError })
			return nil
		})
	}
	_ = g.Wait() // errors are in the clusters' states
	r.followers = followers
}

// readFleetAndLabs reads the store's newest fleet control and, in a lab's store, which clusters have runs.
func (r *reader) readFleetAndLabs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	controls, err := fleet.Controls(ctx, r.store)
	var labs []string
	if r.lab && err == nil {
		labs, err = clustersWithRuns(ctx, r.store)
	}
	if err != nil {
		return err
	}
	b, url := r.board, r.store.URL()
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.waves, url)
	if len(controls) > 0 {
		b.waves[url] = controls[0]
	}
	for _, name := range labs {
		lab := &clusterState{Name: name, Store: url, Status: inventory.Unknown, Blocker: "labs are not audited", lab: true}
		b.clusters[lab.id()] = cmp.Or(b.clusters[lab.id()], lab)
	}
	return nil
}

func clustersWithRuns(ctx context.Context, st store.Store) (clusters []string, err error) {
	names, err := st.Names(ctx, "")
	for _, name := range names {
		runs, err := runstate.Runs(ctx, st, name)
		if err != nil {
			return nil, err
		}
		if len(runs) > 0 {
			clusters = append(clusters, name)
		}
	}
	return clusters, err
}

// run is a snapshot of a cluster's current run.
type run struct {
	runstate.Status
	alive     bool // a process held the lock
	migration report.Migration
	prompt    runstate.ApprovalPrompt // zero unless the next step needs approval
	problem   plan.Problem
	facts     []plan.Fact
	noticed   time.Time // when the journal was last seen to grow, by this machine's clock
}

// follower follows the runs of one cluster.
type follower struct {
	store   store.Store
	cluster string

	tried   time.Time
	ids     []string // of all runs, when the current one was picked
	watcher runstate.Watcher
	run     *run // the last that could be read
}

// refresh reads the journal of the cluster's current migration run into f.run, unless it cannot have changed.
func (f *follower) refresh(ctx context.Context) error {
	defer func() { f.tried = time.Now() }()
	ids, err := runstate.Runs(ctx, f.store, f.cluster)
	if err != nil {
		return err
	}
	if len(ids) == 0 {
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
	return f.setCurrentRun(record, l, ids)
}

// setCurrentRun builds f.run from a migration's journal and lock. ids are those of all the cluster's runs.
func (f *follower) setCurrentRun(record runstate.Record, l lock.State, ids []string) (err error) {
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
	now.prompt, _ = record.ApprovalPrompt()
	switch {
	case f.run != nil && f.run.migration.Journal == now.migration.Journal:
		now.noticed = f.run.noticed
	case f.tried.IsZero() && now.migration.Ended.Before(now.noticed):
		now.noticed = now.migration.Ended // the run predates the board
	}
	f.run, f.ids = now, ids
	return nil
}
