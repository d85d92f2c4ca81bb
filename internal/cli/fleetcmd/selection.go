package fleetcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// maxParallel bounds --parallel: each cluster has eight requests open, and a process a thousand files.
const maxParallel = 64

// selection has the flags that select clusters and control how they are observed.
type selection struct {
	states                   []string
	labels, clouds, dnsModes []string
	parallel                 int
	noProbes                 bool
	noCloud                  bool // a flag only of the commands that can do without
	accept                   []string
}

func (o *selection) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&o.states, "state", nil, "`URL` of a state store; may be repeated (default: $KOPS_STATE_STORE, else ~/.kops.yaml)")
	f.StringSliceVarP(&o.labels, "selector", "l", nil, "only clusters with all these `labels` or cloud labels: KEY=VALUE, KEY!=VALUE, KEY, !KEY")
	f.StringSliceVar(&o.clouds, "cloud", nil, "only clusters on one of these `clouds`")
	f.StringSliceVar(&o.dnsModes, "topology", nil, "only clusters in one of these DNS `modes`: gossip, hybrid, none, public, private")
	f.IntVar(&o.parallel, "parallel", inventory.DefaultParallel, "how many clusters to read at a time")
	f.BoolVar(&o.noProbes, "no-probes", false, "do not resolve the clusters' DNS names or connect to their servers")
	f.StringArrayVar(&o.accept, "accept", nil, "`file` of accepted findings, as for muster audit cluster; repeatable")
}

func (o *selection) addNoCloudFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.noCloud, "no-cloud", false, "read only the state stores; needs no other cloud permissions")
}

// open validates the flags, opens the state stores, and returns which clusters to audit; patterns match their names.
func (o *selection) open(ctx context.Context, s console.Streams, patterns []string) (cfg inventory.Config, err error) {
	cfg = inventory.Config{Parallel: o.parallel, Probes: !o.noProbes, APIs: !o.noProbes, FindKops: verdict.InstalledKops(ctx), Progress: newReadProgress(s.Err)}
	if o.parallel < 1 || o.parallel > maxParallel {
		return cfg, console.Usagef("--parallel %d; want 1 to %d", o.parallel, maxParallel)
	}
	if cfg.Select, err = inventory.ParseSelector(patterns, o.labels, o.clouds, o.dnsModes); err != nil {
		return cfg, console.UsageError{Err: err}
	}
	if cfg.Accepted, err = findings.ReadAccepted(ctx, s, o.accept...); err != nil {
		return cfg, err
	}
	if !o.noCloud {
		cfg.Observe = observeQuietly
	}
	urls := o.states
	if len(urls) == 0 {
		url, err := statestore.DefaultState()
		if err != nil {
			return cfg, err
		}
		urls = []string{url}
	}
	cfg.Stores, err = openStores(ctx, s, urls)
	return cfg, err
}

// auditCommand returns the command that audits the same state stores.
func (o *selection) auditCommand() shell.Line {
	command := shell.Command("muster fleet audit")
	for _, url := range o.states {
		command = command.Flag("--state", url)
	}
	return command
}

// openStores opens state stores, without duplicates.
func openStores(ctx context.Context, s console.Streams, urls []string) (all []store.Store, err error) {
	for _, url := range urls {
		st, err := (&statestore.Flags{State: url}).Open(ctx, s)
		if err != nil {
			return nil, err
		}
		same := func(o store.Store) bool { return strings.TrimRight(o.URL(), "/") == strings.TrimRight(st.URL(), "/") }
		if !slices.ContainsFunc(all, same) {
			all = append(all, st)
		}
	}
	return all, nil
}

// observeQuietly observes a cluster's cloud as single-cluster commands do, but prints no progress.
func observeQuietly(ctx context.Context, c *observe.Cluster) error {
	err := statestore.ObserveCloud(ctx, console.Streams{}, c, statestore.CloudTimeout)
	if c.CloudError != nil {
		return c.CloudError
	}
	return err
}

// newReadProgress returns a progress callback. On a terminal it redraws one line and finally erases it; otherwise it
// logs every hundredth cluster.
func newReadProgress(w io.Writer) func(done, all int) {
	terminal, w := console.IsTerminal(w), console.Redrawing(w)
	return func(done, all int) {
		line := fmt.Sprintf("muster: read %d of %d clusters", done, all)
		switch {
		case terminal && done == all:
			fmt.Fprintf(w, "\r%*s\r", len(line), "")
		case terminal:
			fmt.Fprint(w, "\r"+line)
		case done%100 == 0 && done < all:
			fmt.Fprintln(w, line)
		}
	}
}
