// Package inventory reports, for every cluster in some state stores, whether it is ready for the kOps release that
// refuses gossip, what blocks it, and what its migration costs.
//
// It has no rules of its own and changes nothing: package verdict does for each cluster what it does for a single one.
//
// # Invariants
//
//   - A cluster or a store that cannot be read gets a row with the error, and does not affect the others.
//   - Only the observations of [Config.Parallel] clusters are in memory at a time.
package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// DefaultParallel is the default of [Config.Parallel].
const DefaultParallel = 8

// storeTimeout bounds the reads of one cluster from its store, as in a single audit.
const storeTimeout = 2 * time.Minute

// Config selects the clusters and how much of each is observed.
type Config struct {
	Stores []store.Store
	Select Selector
	// Parallel is how many clusters are read at a time; 0 means [DefaultParallel]. With many more a cloud throttles.
	Parallel int
	// Observe sets a cluster's Cloud, within a deadline of its own. If it is nil, clouds are not read: no cluster is
	// then [Ready] or [ReadyToMigrate], and costs are estimated from the specs.
	Observe func(context.Context, *observe.Cluster) error
	// Probes resolves names and reads certificates of the clusters whose clouds were seen.
	Probes bool
	// APIs reads the API of the clusters that have a context in the default kubeconfig.
	APIs bool
	// FindKops is [verdict.Options.FindKops].
	FindKops func(version string) string
	// Accepted findings are not blockers, unless they put a node at risk.
	Accepted []audit.Acceptance
	// Ask has the options of the migration whose cost is estimated.
	Ask plan.Options

	// Progress, if set, is called with how many of the stores' folders have been read.
	Progress func(done, all int)
	// Planned, if set, is given the plan, or the refusal, of each cluster whose machines were seen. Both are called on the
	// goroutine of [Take].
	Planned func(Row, plan.Plan, []plan.Fact)
}

// Take audits the selected clusters of the state stores and returns an inventory row for each, sorted by name and
// store. It fails only if ctx ends or if none of the stores can be listed.
func Take(ctx context.Context, c Config) ([]Row, error) {
	folders, rows, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	t := &collector{Config: c}
	results := make(chan *result)
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() {
		var g errgroup.Group
		g.SetLimit(cmp.Or(c.Parallel, DefaultParallel))
		for _, f := range folders {
			g.Go(func() error { results <- t.readCluster(ctx, f); return nil })
		}
		_ = g.Wait() // failures are rows
	})
	for done := range folders {
		r := <-results
		if c.Progress != nil {
			c.Progress(done+1, len(folders))
		}
		if r == nil {
			continue
		}
		rows = append(rows, r.row)
		if c.Planned != nil && r.facts != nil {
			c.Planned(r.row, r.plan, r.facts)
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Store, b.Store)) })
	return rows, nil
}

// folder is a name at the top of a store, most likely a cluster's.
type folder struct {
	store store.Store
	name  string
}

// list returns the folders with selected names, and a row for each store that cannot be listed. Unlike [store.Clusters]
// it does not read the folders, so one denied folder does not fail its store.
func (c Config) list(ctx context.Context) (folders []folder, unreadable []Row, err error) {
	var first error
	for _, st := range c.Stores {
		listing, cancel := context.WithTimeout(ctx, storeTimeout)
		names, err := st.Names(listing, "")
		cancel()
		if err != nil {
			err = fmt.Errorf("list clusters in %s: %w", st.URL(), err)
			first, unreadable = cmp.Or(first, err), append(unreadable, folder{store: st}.unreadableRow(err))
		}
		for _, name := range names {
			if store.CheckKey(name) == nil && c.Select.matchesClusterName(name) {
				folders = append(folders, folder{st, name})
			}
		}
	}
	if len(unreadable) == len(c.Stores) {
		return nil, nil, first
	}
	return folders, unreadable, nil
}

func (f folder) unreadableRow(err error) Row {
	return Row{Name: f.name, Store: f.store.URL(), Status: Unreadable, Blocker: humanize.FirstLine(err), Error: humanize.FirstLine(err)}
}

// result is what is left of a cluster's observation.
type result struct {
	row   Row
	plan  plan.Plan
	facts []plan.Fact // nil unless the plan is based on the observed machines
}

// collector is the state that the clusters of one [Take] share.
type collector struct {
	Config
	plans planCache
}

// readCluster observes and audits one cluster. It returns nil if the folder has no selected cluster.
func (t *collector) readCluster(ctx context.Context, f folder) *result {
	if ctx.Err() != nil {
		return nil
	}
	reading, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	seen, err := observe.ReadStore(reading, f.store, f.name)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return nil
	case err != nil:
		return &result{row: f.unreadableRow(err)}
	}
	labels, err := labelsOf(seen.Manifest)
	if err != nil {
		return &result{row: f.unreadableRow(err)}
	}
	if !isEmptyOrContains(t.Select.clouds, seen.Spec.Cloud) || !t.Select.matchesLabels(labels) {
		return nil
	}
	row := Row{Name: f.name, Store: f.store.URL(), Labels: labels}
	if t.Observe != nil {
		if err := t.Observe(ctx, seen); err != nil {
			row.Error = "cannot read the cloud: " + humanize.FirstLine(err)
		}
	}
	v, err := verdict.Of(ctx, seen, t.verdictOptions(f.store))
	if err != nil { // the cluster is not selected, or ctx has ended
		return nil
	}
	row.fill(v)
	return &result{row, v.Plan, v.Facts}
}

var errNotSelected = errors.New("the cluster has another DNS mode")

func (t *collector) verdictOptions(st store.Store) verdict.Options {
	o := verdict.Options{Ask: t.Ask, Accepted: t.Accepted, NoProbes: !t.Probes, Contexts: verdict.NoContext, FindKops: t.FindKops}
	o.Reader.State = st.URL() // the reader's shell may have another environment
	if t.APIs {
		o.Contexts = verdict.OwnContext
	}
	if t.Planned == nil {
		o.Find = t.plans.findOrReusePlan
	}
	o.Amend = func(in *audit.Input) error { // not earlier: the launch templates and the last run affect the DNS mode
		if !isEmptyOrContains(t.Select.dnsModes, in.DNSMode()) {
			return errNotSelected
		}
		return nil
	}
	return o
}
