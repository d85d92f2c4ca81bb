// Package web shows a fleet and the progress of each of its clusters in a browser.
//
// It stores nothing and controls nothing: pages are built from audits (package inventory) and from the clusters'
// journals. The browser's script only fetches the page again and applies the differences, so all content is rendered in
// Go.
//
// # Invariants
//
//   - Nothing is written to a state store, and no request waits for one.
//   - Pages are served only below [Board.Path], since every user of a machine can connect to its loopback address.
//   - Data that can no longer be read is marked as such, never silently shown as current.
//   - What a page says about the state of a run, and the commands for it, come from package status.
//   - Pages are built with package page, which escapes; they load nothing from elsewhere.
package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/status"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/timing"
)

const (
	// pollInterval is how often the journals of migrating clusters are read.
	pollInterval = 2 * time.Second
	// auditEvery is how often all clusters are audited.
	auditEvery = 10 * time.Minute
	// viewerTimeout is how long after a request the board keeps reading. Reads cost money, so none are made without a
	// viewer.
	viewerTimeout = time.Minute
)

// Config says what a board shows.
type Config struct {
	// Inventory selects the clusters. The board sets its Progress.
	Inventory inventory.Config
	// Take audits them: [inventory.Take].
	Take func(context.Context, inventory.Config) ([]inventory.Row, error)
	// Labs are the stores of labs, which have journals and nothing to audit.
	Labs []store.Store
	// Shell returns how the commands that pages suggest name a cluster of a store.
	Shell func(storeURL, name string) shell.Target
	// CompleteCommands is that of muster status. Default: this machine remembers nothing of a run.
	CompleteCommands CommandCompleter
	// RefreshOutage asks the cloud about an outage that no process watches, and returns nil if it has ended. With an error, it returns the
	// outage as it was. Default: the journal's outage stands.
	RefreshOutage func(ctx context.Context, st store.Store, name string, outage journal.Outage) (*journal.Outage, error)
}

// A CommandCompleter adds to the commands of a run what this machine remembers of it, such as the flags with which it resumes.
type CommandCompleter func(context.Context, runstate.Commands, runstate.Record) (status.Reader, error)

// Board has the latest known state of a fleet, and serves it as pages. [Board.Run] keeps it up to date.
type Board struct {
	cfg  Config
	path string

	mu          sync.Mutex // guards what follows
	clusters    map[id]*clusterState
	waves       map[string]fleet.Control // the newest of each store
	warnings    map[string]string        // by what was attempted
	audited     time.Time                // when the last full audit began; zero until the first has ended
	done, of    int                      // progress of the current audit
	lastRequest time.Time                // the last request
}

// id identifies a cluster: two stores may have clusters of the same name.
type id struct{ store, name string }

// clusterState is what is known of one cluster. What it points to is never changed, so that a copy needs no lock.
type clusterState struct {
	inventory.Row
	lab         bool
	audited     time.Time
	run         *run      // nil if none was begun
	readError   string    // why its journal could not be read the last time
	lastRequest time.Time // the last request for its page
}

func (m clusterState) id() id { return id{m.Store, m.Name} }

// isAuditOutdated reports whether a run has ended since the cluster was audited.
func (m clusterState) isAuditOutdated() bool {
	return !m.lab && m.run != nil && m.run.Ended != "" && m.run.noticed.After(m.audited)
}

// New returns the web dashboard of a fleet's audits and migrations. It has no data until [Board.Run] is called.
func New(cfg Config) *Board {
	b := &Board{cfg: cfg, clusters: map[id]*clusterState{}, waves: map[string]fleet.Control{}, warnings: map[string]string{}, lastRequest: time.Now()}
	b.path = "/" + rand.Text() + "/"
	b.cfg.Inventory.Progress = func(done, of int) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.done, b.of = done, of
	}
	return b
}

// Run refreshes the dashboard until ctx ends. It fails only if the first audit does; later errors show on the pages.
func (b *Board) Run(ctx context.Context) error {
	if err := b.auditAllClusters(ctx); err != nil {
		return err
	}
	var g errgroup.Group
	for i, st := range slices.Concat(b.cfg.Labs, b.cfg.Inventory.Stores) { // separately, so that an unresponsive store delays no other
		r := &reader{board: b, store: st, lab: i < len(b.cfg.Labs)}
		g.Go(func() error { return b.whileWatched(ctx, r.refreshClustersOfStore) })
	}
	due := time.Now().Add(auditEvery)
	g.Go(func() error {
		return b.whileWatched(ctx, func(ctx context.Context) {
			if time.Now().After(due) {
				b.setWarning("The last audit failed", b.auditAllClusters(ctx))
				due = time.Now().Add(auditEvery)
			}
			b.reauditClustersWhoseRunEnded(ctx)
		})
	})
	return g.Wait()
}

// whileWatched calls do every pollInterval while the board has a viewer, until ctx ends.
func (b *Board) whileWatched(ctx context.Context, do func(context.Context)) error {
	for {
		b.mu.Lock()
		watched := time.Since(b.lastRequest) < viewerTimeout
		b.mu.Unlock()
		if watched {
			do(ctx)
		}
		if timing.Sleep(ctx, pollInterval) != nil {
			return ctx.Err()
		}
	}
}

func (b *Board) auditAllClusters(ctx context.Context) error {
	began := time.Now()
	rows, err := b.cfg.Take(ctx, b.cfg.Inventory)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range rows {
		m := cmp.Or(b.clusters[id{r.Store, r.Name}], &clusterState{})
		m.Row, m.audited = r, began
		b.clusters[m.id()] = m
	}
	// A cluster with a run stays, even if it no longer has the selected DNS mode.
	maps.DeleteFunc(b.clusters, func(_ id, m *clusterState) bool { return m.audited.Before(began) && !m.lab && m.run == nil })
	b.audited = began
	return nil
}

func (b *Board) reauditClustersWhoseRunEnded(ctx context.Context) {
	for _, st := range b.cfg.Inventory.Stores {
		for _, m := range b.clustersOf(st) {
			if !m.isAuditOutdated() {
				continue
			}
			one, began := b.cfg.Inventory, time.Now()
			one.Stores, one.Select = []store.Store{st}, inventory.Named(m.Name)
			rows, _ := b.cfg.Take(ctx, one) // the store's reader reports a failure
			row := inventory.Row{Name: m.Name, Store: m.Store, Status: inventory.Unreadable, Blocker: "the cluster could not be read after its run"}
			if i := slices.IndexFunc(rows, func(r inventory.Row) bool { return r.Name == m.Name }); i >= 0 {
				row = rows[i]
			}
			b.updateCluster(m.id(), func(m *clusterState) { m.Row, m.audited = row, began })
		}
	}
}

func (b *Board) clustersOf(st store.Store) (all []clusterState) {
	url := st.URL()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.clusters {
		if m.Store == url && m.Name != "" {
			all = append(all, *m)
		}
	}
	return all
}

// updateCluster changes a cluster's state, if the board still has the cluster.
func (b *Board) updateCluster(id id, change func(*clusterState)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if m := b.clusters[id]; m != nil {
		change(m)
	}
}

// setWarning shows err on all pages, or removes the warning if err is nil.
func (b *Board) setWarning(what string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.warnings, what)
	if err != nil {
		b.warnings[what] = what + ": " + err.Error()
	}
}

// currentView returns the data that pages are built from, and records that the board has a viewer.
func (b *Board) currentView() view {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastRequest = time.Now()
	v := view{live: true, audited: b.audited, done: b.done, of: b.of, warnings: slices.Sorted(maps.Values(b.warnings))}
	for _, url := range slices.Sorted(maps.Keys(b.waves)) {
		v.waves = append(v.waves, b.waves[url])
	}
	for _, m := range b.clusters {
		v.addCluster(*m)
	}
	return v
}
