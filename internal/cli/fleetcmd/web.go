package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/migrate/fleet/inventory"
	"github.com/muster-dev/muster/internal/migrate/labctl"
	"github.com/muster-dev/muster/internal/migrate/web"
)

type webOptions struct {
	selection
	listen string
	labs   []string
}

// NewWeb returns muster web.
func NewWeb(s console.Streams) *cobra.Command {
	var o webOptions
	cmd := &cobra.Command{
		Use:   "web [PATTERN...] --state URL",
		Short: "Show the clusters in a browser, live as they move",
		Long: `Web serves what muster fleet audit says as a page, and a click deeper each cluster as
it moves: groups, gates, probes, what comes next, where it waits. That comes from the
journals in the state stores, wherever muster reconcile runs. It only reads.

It prints the page's address and serves until it is interrupted. There is no login:
it listens on loopback alone, where every user of this machine can read it.

` + console.ExitCodes,
		Example: "  muster web --state s3://kops-state\n  muster web --dir /tmp/muster-lab",
		RunE:    func(cmd *cobra.Command, patterns []string) error { return o.serve(cmd.Context(), s, patterns) },
	}
	o.addTo(cmd)
	o.addNoCloud(cmd)
	cmd.Flags().StringVar(&o.listen, "listen", "127.0.0.1:7949", "loopback `address` to serve on; port 0 takes a free one")
	cmd.Flags().StringArrayVar(&o.labs, "dir", nil, "show the lab in this `directory`; once for each of several")
	return cmd
}

func (o *webOptions) serve(ctx context.Context, s console.Streams, patterns []string) error {
	if host, _, err := net.SplitHostPort(o.listen); err != nil || !web.IsLoopback(host) {
		return console.Usagef("--listen %q; want a loopback address such as 127.0.0.1:7949, since the page has no login; ssh -L brings it to another machine", o.listen)
	}
	cfg, err := o.config(ctx, s, patterns)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", o.listen)
	if err != nil {
		return console.Usagef("%w; give another port with --listen", err)
	}
	defer l.Close()
	if _, err := fmt.Fprintf(s.Out, "http://%s/\n", l.Addr()); err != nil {
		return err
	}
	return web.New(cfg).Serve(ctx, l)
}

func (o *webOptions) config(ctx context.Context, s console.Streams, patterns []string) (cfg web.Config, err error) {
	dirs := map[string]string{} // of labs, by the URLs of their stores
	cfg = web.Config{Take: inventory.Take, Args: func(url, name string) string {
		if dir, lab := dirs[url]; lab {
			return "--dir " + console.Quote(dir)
		}
		return console.Quote(name) + " --state " + console.Quote(url) // the reader's shell may have another environment
	}}
	for _, dir := range o.labs {
		if dir, err = filepath.Abs(dir); err != nil {
			return cfg, err
		}
		if _, err := (labctl.Client{Dir: dir}).Outline(ctx); errors.Is(err, labctl.ErrNoLab) && labctl.StoredCluster(dir) == "" {
			return cfg, console.Usagef("no lab answers: %w --dir %s", err, console.Quote(dir))
		}
		if err := os.MkdirAll(labctl.StoreDir(dir), 0o755); err != nil { // a lab has none before its first run
			return cfg, err
		}
		st, err := (&statestore.Flags{State: "file://" + labctl.StoreDir(dir)}).Open(ctx, s)
		if err != nil {
			return cfg, err
		}
		cfg.Labs, dirs[st.URL()] = append(cfg.Labs, st), dir
	}
	switch {
	case len(o.labs) == 0 || len(o.states) > 0:
		cfg.Inventory, err = o.open(ctx, s, patterns)
	case len(patterns)+len(o.labels)+len(o.clouds)+len(o.topologies) > 0:
		err = console.Usagef("labs are not selected among; give --dir once for each, or --state as well")
	}
	return cfg, err
}
