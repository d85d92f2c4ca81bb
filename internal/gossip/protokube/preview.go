package protokube

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// A Preview shows what a daemon with a given command line would do. It changes nothing.
type Preview struct{ Config Config }

// NewPreview predicts the daemon's configuration from protokube's args, the administrator's own flags and the cloud.
func NewPreview(ctx context.Context, args, own []string, clouds Clouds) (Preview, error) {
	cfg, err := parseArgs(ctx, append(append([]string{}, args...), own...), clouds)
	return Preview{cfg}, err
}

// ExitCode returns the exit code for an error of NewPreview.
func ExitCode(err error) int { return exitCode(err) }

// Seeds returns the addresses at which the daemon would look for peers.
func (p Preview) Seeds(ctx context.Context) ([]netip.AddrPort, error) {
	return p.Config.querySeeds(ctx)
}

// CheckAcceptsAPIRecord returns an error if the daemon would reject the API's record as outside its networks. The hosts
// block would then look right at first, but never be updated.
func (p Preview) CheckAcceptsAPIRecord(records []legacy.Entry, now time.Time) error {
	api := p.Config.Names[0]
	verdicts, accepted := p.Config.policy().Evaluate(nil, records, now)
	for _, v := range verdicts {
		if v.Name == api && refusalReason(v) == refusedOutside && len(accepted.Hosts()[api]) == 0 {
			return fmt.Errorf("muster-peer would reject all changes of %s: %s", api, v.Why)
		}
	}
	return nil
}

// HostsBlock returns the addresses of each name in the hosts block that the daemon would write for these records.
func (p Preview) HostsBlock(records []legacy.Entry, now time.Time) map[string][]netip.Addr {
	t := newAddressTable(p.Config, slog.New(slog.DiscardHandler))
	t.update(records, now)
	entries, _ := t.hostEntries()
	block := make(map[string][]netip.Addr)
	for _, e := range entries {
		block[e.Names[0]] = append(block[e.Names[0]], e.Addr)
	}
	return block
}
