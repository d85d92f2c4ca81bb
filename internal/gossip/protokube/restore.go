package protokube

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/gossip/netaddr"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// restoreTimeout bounds the wait for the lock of the hosts block. A process that holds it longer maintains the block
// itself.
const restoreTimeout = time.Second

// configureStart returns a starting daemon's configuration, from its flags and the cloud. It first restores a lost
// hosts block, because the cloud may take a minute to answer, or not answer at all.
func configureStart(ctx context.Context, args []string, clouds Clouds, stderr io.Writer) (Config, error) {
	p, err := parseFlags(args, netaddr.Uplink)
	if err != nil {
		return Config{}, err
	}
	saved, _ := readSaved(p.cfg.savedAddressesPath()) // the daemon logs the error
	p.cfg.savedSelf = cloud.Self{Name: saved.node, Cluster: saved.cluster}
	if cfg, ok := p.offlineConfig(); ok && len(saved.entries) > 0 {
		log := cfg.newLogger(stderr)
		if err := restoreHostsBlock(ctx, cfg, log); err != nil {
			log.Warn("cannot restore the hosts block yet", "err", err)
		}
	}
	return p.resolve(ctx, clouds)
}

// offlineConfig returns the configuration with the saved names in place of the cloud's, if that is a valid one of a node that gossips.
func (p *commandLine) offlineConfig() (Config, bool) {
	offline := *p
	offline.cfg.Node = cmp.Or(p.cfg.Node, p.cfg.savedSelf.Name)
	offline.cfg.Cluster = cmp.Or(p.cfg.Cluster, p.cfg.savedSelf.Cluster)
	if !p.gossip || offline.cfg.Cluster == "" {
		return Config{}, false
	}
	cfg, err := offline.config()
	return cfg, err == nil && cfg.validate() == nil && cfg.checkFiles() == nil
}

// restoreHostsBlock writes the saved addresses to the hosts file if that has none for the API.
func restoreHostsBlock(ctx context.Context, cfg Config, log *slog.Logger) error {
	content, err := os.ReadFile(cfg.HostsFile)
	if err != nil || len(hosts.Lookup(content, cfg.Names[0])) > 0 {
		return err
	}
	entries, _ := newAddressTable(cfg, log).hostEntries()
	if len(entries) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	file, err := hosts.Open(ctx, cfg.hostsConfig(log))
	if err != nil {
		return err
	}
	_, err = file.Write(ctx, entries)
	return errors.Join(err, file.Close())
}
