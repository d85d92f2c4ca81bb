package protokube

import (
	"context"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/gossip/protokube/controlplane"
	"github.com/muster-dev/muster/internal/node"
	"github.com/muster-dev/muster/internal/node/status"
)

// runAddonsOnly maintains add-ons and node labels on a control-plane node that does not gossip, until ctx ends. It
// opens no gossip port, calls no cloud API, and leaves the hosts file alone.
func runAddonsOnly(ctx context.Context, cfg Config, notify func(string), log *slog.Logger) error {
	log.Info("replacing protokube, without gossip", "cluster", cfg.Cluster, "addons", cfg.Addons.String())
	keeper, started := controlplane.NewKeeper(*cfg.Addons, log), time.Now()
	report := func() status.Report {
		r := status.Report{Binary: binaryName, Cluster: cfg.Cluster, Node: cfg.Node, Role: "control-plane", Uptime: time.Since(started).Seconds(), Hosts: "disabled"}
		addAddonsStateToReport(&r, keeper)
		return r
	}
	var status lastError
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return node.ListenAndServeStatus(ctx, cfg.Status, statusErrorHandler(&status, log), report)
	})
	g.Go(func() error {
		keeper.Run(ctx)
		return nil
	})
	g.Go(func() error {
		node.NotifyServiceManager(ctx, notify, log, func() (bool, <-chan struct{}) { return true, nil })
		return nil
	})
	return g.Wait()
}
