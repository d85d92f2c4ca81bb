package web

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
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
		f := cmp.Or(r.followers[m.Name], &follower{cfg: &r.board.cfg, store: r.store, cluster: m.Name})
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
