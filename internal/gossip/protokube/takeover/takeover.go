// Package takeover replaces kOps's protokube with muster-peer on a node, and restores protokube.
//
// It first reads from the running protokube what the node would resolve afterwards, and goes on only if that is what it
// resolves now. Then it writes a drop-in for protokube's unit, which leaves the unit itself to kOps, and restarts the
// unit. The hosts block stays in the file throughout. If muster-peer does not become healthy, the drop-in is removed
// and protokube runs again.
//
// It does not take part in gossip itself; package protokube does.
package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/protokube"
	"github.com/muster-dev/muster/internal/gossip/protokube/controlplane"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/timing"
	"github.com/muster-dev/muster/packaging"
)

// Installer replaces and restores protokube on a node. All fields but Timeout are required.
type Installer struct {
	// Systemd runs protokube's unit.
	Systemd Systemd
	// Clouds are asked for what kOps's flags leave open.
	Clouds protokube.Clouds
	// Read returns the records of the node's own protokube.
	Read func(context.Context, protokube.Config) ([]legacy.Entry, error)
	// Binary is the absolute path of muster-peer.
	Binary string
	// Root is the directory below which the node's files are: "/".
	Root string
	// Timeout bounds the wait for equal hosts blocks, and then for muster-peer to become healthy; zero means a minute.
	Timeout time.Duration
	// Out receives progress, one line per action.
	Out io.Writer
}

// Systemd controls protokube's unit.
type Systemd interface {
	// Unit returns the unit's present state.
	Unit(context.Context) (Unit, error)
	// Restart makes systemd read its files, and restarts the unit.
	Restart(context.Context) error
}

// Unit is the state of protokube's unit.
type Unit struct {
	Loaded, Active bool
	MainPID        int
}

// The files of a node.
const (
	dropInPath   = "etc/systemd/system/protokube.service.d/muster.conf"
	defaultsPath = "etc/default/muster-protokube"
	releasedPath = "var/lib/muster/protokube-released" // keeps muster-protokube.service from taking over at the next boot
	realPath     = "opt/kops/bin/protokube"
	packagedPath = "/usr/bin/muster-peer"
)

// An unsafeError refuses a change as unsafe.
type unsafeError struct{ error }

func (e unsafeError) Unwrap() error { return e.error }

// A usageError needs a manual fix.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func (p Installer) pathUnderRoot(name string) string { return filepath.Join(p.Root, name) }

func (p Installer) logf(format string, args ...any) { fmt.Fprintf(p.Out, format+"\n", args...) }

func (p Installer) timeoutOrDefault() time.Duration {
	return cmp.Or(p.Timeout, time.Minute)
}

// hasDropIn reports whether the drop-in is there.
func (p Installer) hasDropIn() (bool, error) {
	_, err := os.Stat(p.pathUnderRoot(dropInPath))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// TakeOver replaces protokube with muster-peer, or without yes only shows what would change.
func (p Installer) TakeOver(ctx context.Context, yes bool) error {
	unit, err := p.Systemd.Unit(ctx)
	switch {
	case err != nil:
		return err
	case !unit.Loaded:
		return usageError{errors.New("this machine has no protokube.service; kOps installs it only on nodes that gossip")}
	case !unit.Active || unit.MainPID == 0:
		return usageError{errors.New("protokube.service is not running, so its records cannot be compared with the hosts file; run systemctl start protokube")}
	}
	if runs, err := p.runsBinary(unit); err != nil || runs {
		if err == nil {
			p.logf("muster-peer has already replaced protokube")
		}
		return err
	}
	preview, err := p.preview(ctx, unit)
	if err != nil {
		return err
	}
	if err := p.awaitSameBlock(ctx, preview); err != nil {
		return err
	}
	if err := p.awaitAddonsDryRun(ctx, preview.Config.Addons); err != nil {
		return err
	}
	if !yes {
		p.logf("would write %s and restart protokube.service, which then runs %s", p.pathUnderRoot(dropInPath), p.Binary)
		p.logf("nothing was changed; add --yes")
		return nil
	}
	if err := p.writeDropIn(); err != nil {
		return err
	}
	p.logf("wrote %s", p.pathUnderRoot(dropInPath))
	err = p.Systemd.Restart(ctx)
	if err == nil {
		err = p.awaitHealthy(ctx, preview.Config)
	}
	if err == nil {
		p.logf("muster-peer has replaced protokube; to undo that, run muster-peer release --yes")
		return nil
	}
	// Roll back even after an interrupt.
	back, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.timeoutOrDefault())
	defer cancel()
	if backErr := p.restoreProtokube(back); backErr != nil {
		return fmt.Errorf("%w; restoring protokube also failed: %w", err, backErr)
	}
	return fmt.Errorf("%w; protokube was restored, and the hosts file kept its entries throughout", err)
}

// runsBinary reports whether the unit's process runs p.Binary.
func (p Installer) runsBinary(unit Unit) (bool, error) {
	ours, err := os.Stat(p.Binary)
	if err != nil {
		return false, err
	}
	running, err := os.Stat(p.pathUnderRoot(fmt.Sprintf("proc/%d/exe", unit.MainPID)))
	if err != nil {
		return false, fmt.Errorf("inspect the process of protokube.service: %w", err)
	}
	return os.SameFile(ours, running), nil
}

func (p Installer) writeDropIn() error {
	if err := p.removeFile(releasedPath); err != nil {
		return err
	}
	return p.writeFile(dropInPath, strings.ReplaceAll(packaging.ProtokubeDropIn, packagedPath, p.Binary))
}

func (p Installer) removeFile(name string) error {
	if err := os.Remove(p.pathUnderRoot(name)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// writeFile writes a file whole or not at all: with half a drop-in the unit might not start.
func (p Installer) writeFile(name, text string) error {
	path := p.pathUnderRoot(name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(path, []byte(text), 0o644)
}

// awaitHealthy waits until muster-peer runs, maintains the hosts block, reaches another node if there is one, and has
// applied add-ons and node labels once, if configured.
func (p Installer) awaitHealthy(ctx context.Context, cfg protokube.Config) error {
	return p.pollUntilSuccess(ctx, "muster-peer did not become healthy", func(ctx context.Context) error {
		unit, err := p.Systemd.Unit(ctx)
		if err != nil {
			return err
		}
		if !unit.Active || unit.MainPID == 0 {
			return errors.New("protokube.service is not running")
		}
		if runs, err := p.runsBinary(unit); err != nil || !runs {
			return errors.Join(err, errors.New("protokube started instead; see journalctl -u protokube"))
		}
		if cfg.Status == (config.Status{}) {
			return nil // nobody to ask
		}
		report, err := status.FetchReport(ctx, cfg.Status)
		switch {
		case err != nil:
			return err
		case report.Hosts != "ok":
			return fmt.Errorf("hosts block: %s", report.Hosts)
		case report.Mesh == nil || slices.Contains(report.Problems, protokube.ProblemIsolated):
			return fmt.Errorf("it is not connected to a peer on another node: %s", strings.Join(report.Problems, "; "))
		case cfg.Addons != nil && report.AddonsAndLabels != controlplane.Done:
			return errors.New(report.AddonsAndLabels)
		}
		for _, problem := range report.Problems {
			p.logf("note: %s", problem) // such as of another node's record
		}
		return nil
	})
}

// pollUntilSuccess calls ask every second until it succeeds. At the timeout it returns the last error, prefixed with
// what.
func (p Installer) pollUntilSuccess(ctx context.Context, what string, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeoutOrDefault())
	defer cancel()
	var last error
	for range timing.NowAndTicks(ctx, time.Second) {
		err := ask(ctx)
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil { // an error caused by the timeout is less informative
			last = err
		}
	}

	return fmt.Errorf("%s: %w", what, last)
}

// Release restores protokube, or without yes only shows what would change.
func (p Installer) Release(ctx context.Context, yes bool) error {
	taken, err := p.hasDropIn()
	switch {
	case err != nil:
		return err
	case !taken:
		p.logf("nothing to do: protokube has not been replaced (%s does not exist)", p.pathUnderRoot(dropInPath))
		return nil
	case !yes:
		p.logf("would remove %s and restart protokube.service, which then runs the original protokube; the hosts block would not change", p.pathUnderRoot(dropInPath))
		p.logf("nothing was changed; add --yes")
		return nil
	}
	if _, err := os.Stat(p.pathUnderRoot(realPath)); err != nil {
		return unsafeError{fmt.Errorf("cannot restore protokube, because its binary is missing: %w", err)}
	}
	if err := p.restoreProtokube(ctx); err != nil {
		return err
	}
	p.logf("protokube was restored")
	if err := p.writeFile(releasedPath, ""); err != nil {
		p.logf("note: if muster-protokube.service is enabled, it replaces protokube again at the next boot: %v", err)
	}
	return nil
}

func (p Installer) restoreProtokube(ctx context.Context) error {
	if err := p.removeFile(dropInPath); err != nil {
		return err
	}
	if err := p.Systemd.Restart(ctx); err != nil {
		return err
	}
	return p.pollUntilSuccess(ctx, "protokube did not start", func(ctx context.Context) error {
		unit, err := p.Systemd.Unit(ctx)
		if err != nil {
			return err
		}
		if !unit.Active || unit.MainPID == 0 {
			return errors.New("protokube.service is not running; see journalctl -u protokube")
		}
		return nil
	})
}
