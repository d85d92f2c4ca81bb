package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/timing"
)

const (
	// srvAfter is how long no server may be up before DNS is asked, and again.
	// All other sources have had their first answers by then.
	srvAfter = 5 * time.Second
	// srvTimeout bounds the DNS query and the verification of its results.
	srvTimeout = 5 * time.Second
	// maxSRV bounds how many servers one answer can make the node try.
	maxSRV = 32
)

// A srvFinder looks for servers in DNS when the node knows none that is up, as
// after being off while every control-plane node was replaced. DNS is not trusted:
// a server it lists is learned only once it has shown a certificate of the cluster.
type srvFinder struct {
	service config.Service
	view    *discovery.View
	log     *slog.Logger
	// lookup returns the servers that the records list.
	lookup func(ctx context.Context, name string) ([]netip.AddrPort, error)
	verify verifyFunc

	verified  []netip.AddrPort
	lastError string // so that a lasting error is logged once
}

// A verifyFunc calls found for each server that passes verification, until ctx ends.
type verifyFunc func(ctx context.Context, servers []netip.AddrPort, found func(netip.AddrPort)) error

// run periodically looks up servers in DNS SRV records while no known server is up, until ctx ends.
func (f *srvFinder) run(ctx context.Context) error {
	for range timing.Ticks(ctx, srvAfter) {
		if f.view.AnyUp(f.service.Name) {
			continue
		}
		if err := f.find(ctx); err != nil {
			return err
		}
	}

	return nil
}

// find queries DNS once and adds the servers that pass verification to the view.
func (f *srvFinder) find(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, srvTimeout)
	defer cancel()
	servers, err := f.lookup(ctx, f.service.SRV)
	wantErr := ""
	if err != nil {
		wantErr = err.Error()
	}
	if wantErr != f.lastError {
		f.log.Info("looked up servers in DNS", "service", f.service.Name, "name", f.service.SRV, "servers", servers, "err", wantErr)
	}
	f.lastError = wantErr
	if len(servers) == 0 {
		return nil
	}
	return f.verify(ctx, servers[:min(len(servers), maxSRV)], func(server netip.AddrPort) {
		f.verified = lists.Union(f.verified, []netip.AddrPort{server})
		f.view.SetAddresses(f.service.Name, endpoint.DNS, f.verified)
	})
}

// lookupSRV returns the addresses of all targets, as far as they have any.
func lookupSRV(ctx context.Context, name string) (servers []netip.AddrPort, err error) {
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "", "", name)
	if err != nil && len(records) == 0 {
		return nil, fmt.Errorf("look up %s: %w", name, err)
	}
	for _, r := range records[:min(len(records), maxSRV)] {
		addrs, targetErr := net.DefaultResolver.LookupNetIP(ctx, "ip", r.Target)
		if targetErr != nil {
			err = fmt.Errorf("look up %s: %w", name, targetErr)
		}
		for _, a := range addrs {
			servers = append(servers, netip.AddrPortFrom(a.Unmap(), r.Port))
		}
	}
	return servers, err
}

// verifyByHealthCheck verifies servers with the service's health checks. A server that is up has presented a
// certificate of the cluster's CA for its name.
func verifyByHealthCheck(cfg health.Config) verifyFunc {
	return func(ctx context.Context, servers []netip.AddrPort, found func(netip.AddrPort)) error {
		checker, err := health.New(cfg)
		if err != nil {
			return err
		}
		checker.SetTargets(servers)
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		g := new(errgroup.Group)
		g.Go(func() error { return checker.Run(ctx) })
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				waiting = false
			case <-checker.Changed():
				waiting = false
				for server, r := range checker.Results() {
					if r.Health == endpoint.Up {
						found(server)
					}
					waiting = waiting || r.Health == endpoint.Unknown
				}
			}
		}
		stop()
		return g.Wait()
	}
}
