package takeover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/protokube"
	"github.com/muster-dev/muster/internal/gossip/protokube/controlplane"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// A previewError means that muster-peer could not be started with protokube's flags.
type previewError struct{ error }

func (e previewError) Unwrap() error { return e.error }

// preview reads the command line and the environment of the running protokube, which muster-peer will be started with.
func (p Installer) preview(ctx context.Context, unit Unit) (protokube.Preview, error) {
	args, err := readNULSeparated(p.pathUnderRoot(fmt.Sprintf("proc/%d/cmdline", unit.MainPID)))
	if err != nil {
		return protokube.Preview{}, err
	}
	env, err := readNULSeparated(p.pathUnderRoot(fmt.Sprintf("proc/%d/environ", unit.MainPID)))
	if err != nil {
		return protokube.Preview{}, err
	}
	for _, pair := range env {
		// Region, proxies and credentials, with which the cloud is asked.
		if name, value, ok := strings.Cut(pair, "="); ok && name != "" && name != "PATH" && !strings.HasPrefix(name, "NOTIFY_") {
			if err := os.Setenv(name, value); err != nil {
				return protokube.Preview{}, err
			}
		}
	}
	own, err := p.readExtraArgs()
	if err != nil {
		return protokube.Preview{}, err
	}
	preview, err := protokube.NewPreview(ctx, args[min(1, len(args)):], own, p.Clouds)
	if err != nil {
		return preview, previewError{err}
	}
	if preview.Config.AddonsOnly {
		return preview, usageError{errors.New("protokube does not gossip on this node, so replacing it with muster-peer has no benefit")}
	}
	seeds, err := preview.Seeds(ctx)
	if err == nil && len(seeds) == 0 {
		err = errors.New("no seeds found")
	}
	if err != nil {
		return preview, unsafeError{fmt.Errorf("muster-peer could not find any peer: %w; add --seeds to MUSTER_ARGS in %s", err, p.pathUnderRoot(defaultsPath))}
	}
	return preview, nil
}

// readNULSeparated reads a file of strings that each end with a zero byte.
func readNULSeparated(path string) ([]string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("inspect the process of protokube.service: %w", err)
	}
	return strings.Split(string(bytes.TrimSuffix(data, []byte{0})), "\x00"), nil
}

// readExtraArgs returns MUSTER_ARGS as systemd will read it.
func (p Installer) readExtraArgs() (flags []string, err error) {
	data, err := os.ReadFile(p.pathUnderRoot(defaultsPath))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for line := range strings.Lines(string(data)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "MUSTER_ARGS="); ok {
			flags = strings.Fields(strings.Trim(value, `"'`))
		}
	}
	return flags, err
}

// awaitSameBlock waits until muster-peer would write the same hosts block as the current one. Right after a change
// protokube takes some seconds to write it.
func (p Installer) awaitSameBlock(ctx context.Context, preview protokube.Preview) error {
	err := p.pollUntilSuccess(ctx, "cannot confirm that muster-peer would keep this node's hosts entries", func(ctx context.Context) error {
		records, err := p.Read(ctx, preview.Config)
		if err != nil {
			return fmt.Errorf("read the records of this node's protokube: %w", err)
		}
		if err := preview.CheckAcceptsAPIRecord(records, time.Now()); err != nil {
			return fmt.Errorf("%w; add the cluster's networks as --networks to MUSTER_ARGS in %s", err, p.pathUnderRoot(defaultsPath))
		}
		content, err := os.ReadFile(preview.Config.HostsFile)
		if err != nil {
			return err
		}
		now := make(map[string][]netip.Addr)
		for _, e := range hosts.BlockEntries(content) {
			for _, name := range e.Names {
				now[name] = append(now[name], e.Addr)
			}
		}
		then := preview.HostsBlock(records, time.Now())
		api := preview.Config.Names[0]
		if len(then[api]) == 0 {
			return fmt.Errorf("neither %s nor gossip has an address for %s", preview.Config.HostsFile, api)
		}
		if err := compareHostsBlocks(now, then); err != nil {
			return err
		}
		p.logf("the hosts block would not change: %s, %s is %s", humanize.Count(len(then), "name"), api, legacy.FormatAddrs(then[api]))
		return nil
	})
	if err != nil {
		return unsafeError{err}
	}
	return nil
}

// awaitAddonsDryRun waits until a dry run of the add-ons and node labels succeeds. On a booting node, protokube has to
// bring up the control plane first.
func (p Installer) awaitAddonsDryRun(ctx context.Context, d *controlplane.Config) error {
	if d == nil {
		return nil
	}
	if err := p.pollUntilSuccess(ctx, "the dry run of protokube's control-plane tasks failed", d.Check); err != nil {
		return unsafeError{err}
	}
	p.logf("muster-peer can take over protokube's control-plane tasks: %s", d)
	return nil
}

// compareHostsBlocks returns an error that names what differs between two hosts blocks, but for the order.
func compareHostsBlocks(now, then map[string][]netip.Addr) error {
	names := maps.Clone(now)
	maps.Copy(names, then)
	var all []error
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if from, to := legacy.FormatAddrs(now[name]), legacy.FormatAddrs(then[name]); from != to {
			all = append(all, fmt.Errorf("%s: %q would become %q", name, from, to))
		}
	}
	return errors.Join(all...)
}
