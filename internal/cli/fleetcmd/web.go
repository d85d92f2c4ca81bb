package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/fleet/web"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/shell"
)

type webOptions struct {
	selection
	listen string
	labs   []string

	completeCommands web.CommandCompleter
}

// NewWeb returns the command muster web, which shows clusters and their migrations in a browser.
func NewWeb(s console.Streams, completeCommands web.CommandCompleter) *cobra.Command {
	o := webOptions{completeCommands: completeCommands}
	cmd := &cobra.Command{
		Use:   "web [PATTERN...] --state URL",
		Short: "Show clusters and their migrations in a browser",
		Long: `web serves the result of muster fleet audit as a page, and for each cluster the
live progress of its migration. It reads the journals in the state stores, so
muster reconcile can run on another machine. It changes nothing.

It prints the address of the page, and runs until you interrupt it. The address has
a secret, which changes at each start, so other users of this machine cannot read it.

` + console.ExitCodes,
		Example: "  muster web --state s3://kops-state\n  muster web --dir /tmp/muster-lab",
		RunE:    func(cmd *cobra.Command, patterns []string) error { return o.serve(cmd.Context(), s, patterns) },
	}
	o.addTo(cmd)
	o.addNoCloudFlag(cmd)
	cmd.Flags().StringVar(&o.listen, "listen", "127.0.0.1:7949", "loopback `address` to serve on; port 0 picks a free port")
	cmd.Flags().StringArrayVar(&o.labs, "dir", nil, "show the lab in this `directory`; may be repeated")
	return cmd
}

func (o *webOptions) serve(ctx context.Context, s console.Streams, patterns []string) error {
	if host, _, err := net.SplitHostPort(o.listen); err != nil || !web.IsLoopback(host) {
		return console.Usagef("--listen %q; want a loopback address such as 127.0.0.1:7949, since the page is not encrypted; to connect from another machine, use ssh -L", o.listen)
	}
	cfg, err := o.webServerConfig(ctx, s, patterns)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", o.listen)
	if errors.Is(err, syscall.EADDRINUSE) {
		return console.Usagef("%s is already in use, perhaps by another muster web, or by muster-agent hold, whose default port is also 7949; to use a free port, pass --listen 127.0.0.1:0", o.listen)
	}
	if err != nil {
		return console.Usagef("%w; pass another address with --listen", err)
	}
	defer l.Close()

	board := web.New(cfg)
	if _, err := fmt.Fprintf(s.Out, "http://%s%s\n", l.Addr(), board.Path()); err != nil {
		return err
	}
	return board.Serve(ctx, l)
}

func (o *webOptions) webServerConfig(ctx context.Context, s console.Streams, patterns []string) (cfg web.Config, err error) {
	dirs := map[string]string{} // of labs, by the URLs of their stores
	cfg = web.Config{Take: inventory.Take, CompleteCommands: o.completeCommands, Shell: func(url, name string) shell.Target {
		return shell.Target{Name: name, State: url, Lab: dirs[url]} // the reader's shell may have another environment
	}}
	if !o.noCloud {
		cfg.RefreshOutage = runner.BackendsOf(ctx).RefreshOutage
	}

	for _, dir := range o.labs {
		if dir, err = filepath.Abs(dir); err != nil {
			return cfg, err
		}
		if _, err := (labctl.Client{Dir: dir}).BriefStatus(ctx); errors.Is(err, labctl.ErrNoLab) && labctl.StoredCluster(dir) == "" {
			return cfg, console.Usagef("%w %s", err, shell.Target{Lab: dir}.Args())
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
	case len(patterns)+len(o.labels)+len(o.clouds)+len(o.dnsModes) > 0:
		err = console.Usagef("name patterns and selectors do not apply to labs; pass --dir for each lab, or add --state")
	}
	return cfg, err
}
