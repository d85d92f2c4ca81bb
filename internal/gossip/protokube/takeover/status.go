package takeover

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
)

const (
	nodeConfigPath = "etc/muster/node.yaml"
	// fallbackPath is where the drop-in mounts the real protokube, which muster-peer starts under that name.
	fallbackPath = "/run/muster-kops/protokube"

	diagnoseTimeout = 10 * time.Second
)

// DiagnoseStatus returns why the status command, given these flags, has no muster-peer to ask on a node with protokube.service. It
// returns nil if one answers, and wherever the command has to look for a node daemon instead.
func DiagnoseStatus(args []string) error {
	flags := flag.NewFlagSet("status", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	output := flags.String("o", "json", "")
	if flags.Parse(args) != nil || flags.NArg() > 0 || *output != "json" {
		return nil // --config, --help or bad input
	}
	ctx, cancel := context.WithTimeout(context.Background(), diagnoseTimeout)
	defer cancel()
	at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), config.StatusPort)
	return Installer{Systemd: Systemctl{}, Root: "/"}.diagnose(ctx, func() error {
		_, err := status.FetchReport(ctx, config.Status{Listen: config.AddrPort{AddrPort: at}})
		return err
	})
}

// diagnose explains why ask, a status request to muster-peer, fails on a node with protokube.service; otherwise nil.
func (p Installer) diagnose(ctx context.Context, ask func() error) error {
	if _, err := os.Stat(p.pathUnderRoot(nodeConfigPath)); !errors.Is(err, os.ErrNotExist) {
		return nil
	}
	unit, err := p.Systemd.Unit(ctx)
	if err != nil || !unit.Loaded {
		return nil
	}
	askErr := ask()
	taken, err := p.hasDropIn()
	switch {
	case askErr == nil || err != nil:
		return nil
	case !unit.Active || unit.MainPID == 0:
		return errors.New("protokube.service is not running; see journalctl -u protokube")
	case !taken:
		return errors.New("protokube runs on this node, not muster-peer; to replace it, run muster-peer takeover")
	case p.runsProtokube(unit):
		return fmt.Errorf("protokube runs instead of muster-peer, which could not start; journalctl -u protokube has the reason. "+
			"Check MUSTER_ARGS in %s, then run systemctl restart protokube", p.pathUnderRoot(defaultsPath))
	}
	return fmt.Errorf("protokube.service does not respond: %w; muster-peer may still be starting, or MUSTER_ARGS in %s may set --status",
		askErr, p.pathUnderRoot(defaultsPath))
}

// runsProtokube reports whether the unit's process is known to be the real protokube. Only root can tell by its binary.
func (p Installer) runsProtokube(unit Unit) bool {
	cmdline, _ := os.ReadFile(p.pathUnderRoot(fmt.Sprintf("proc/%d/cmdline", unit.MainPID)))
	p.Binary = p.pathUnderRoot(realPath)
	same, _ := p.runsBinary(unit)
	return same || strings.HasPrefix(string(cmdline), fallbackPath+"\x00")
}
