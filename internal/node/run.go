package node

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/balance"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

// markCAReady lets the health checks start: the CA's certificate is on disk.
func (n *Node) markCAReady() { n.caReadyOnce.Do(func() { close(n.caReady) }) }

// followMesh updates each service's addresses from gossip records on each change, and every second since they expire.
func (n *Node) followMesh(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	began := time.Now()
	for {
		set := n.mesh.Records()
		now := time.Now()
		for _, s := range n.cfg.Services {
			addrs := set.Resolve(n.cfg.FullName(s.Name), now)
			if now.Sub(began) < recordLifetime {
				addrs = lists.Union(addrs, n.cachedServersNotDown(s.Name))
			}
			n.view.SetAddresses(s.Name, endpoint.Mesh, addrs)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-n.mesh.Changed():
		case <-tick.C:
		}
	}
}

// cachedServersNotDown returns the servers that the previous run knew last, without those that are down. A node that
// has just joined the mesh learns of its peers one by one: without these it would drop all others for the first, and so
// would every worker that reads its stream.
func (n *Node) cachedServersNotDown(service string) []netip.AddrPort {
	kept := n.cachedAtStart[service]
	known := n.view.AllEndpoints(service)
	return slices.DeleteFunc(slices.Clone(kept), func(a netip.AddrPort) bool {
		return slices.ContainsFunc(known, func(e endpoint.Endpoint) bool { return e.Addr == a && e.Health == endpoint.Down })
	})
}

const saveRetryInterval = 5 * time.Second

// persistEndpoints saves the endpoint cache whenever the view changes. A failed save, as on a full disk, is retried.
func (n *Node) persistEndpoints(ctx context.Context) error {
	for {
		sets, _, changed := n.view.Snapshot()
		err := n.cache.update(sets, n.view.IsTrustworthy)
		n.conditions.set("saved addresses", err)
		var again <-chan time.Time
		if err != nil {
			again = time.After(saveRetryInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-again:
		}
	}
}

// runService runs the health checks of one service and, if configured, its balancer.
func (n *Node) runService(ctx context.Context, s *service, l *listeners) error {
	g, ctx := errgroup.WithContext(ctx)
	if s.balancer != nil {
		// Before the first client: a balancer without servers resets every connection.
		if set, ok := n.view.ServingSet(s.cfg.Name); ok {
			if err := s.balancer.Update(set); err != nil {
				return err
			}
		}
		g.Go(func() error { return n.runBalancer(ctx, s, l) })
	}
	g.Go(func() error { return n.runHealthChecksWithCAReload(ctx, s) })
	if s.balancer != nil {
		g.Go(func() error {
			n.view.Watch(ctx, func(sets map[string]endpoint.Set) {
				if set, ok := sets[s.cfg.Name]; ok {
					if err := s.balancer.Update(set); err != nil {
						n.log.Error("cannot update the local balancer", "service", s.cfg.Name, "err", err)
					}
				}
			})
			return nil
		})
	}
	return g.Wait()
}

// runHealthChecks runs the health checks of one service and feeds the view.
func (n *Node) runHealthChecks(ctx context.Context, s *service, cfg health.Config) error {
	watched := cfg
	if s.balancer != nil {
		watched.Answered = s.balancer.Answered
	}
	if s.balancer != nil && n.hosts == nil {
		// Connections made through the hosts block cannot be seen from here.
		watched.Unused = func(addr netip.AddrPort) bool { return !s.balancer.InUse(addr) }
	}
	checker, err := health.New(watched)
	if err != nil {
		return err
	}
	s.checker.Store(checker)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return checker.Run(ctx) })
	g.Go(func() error {
		// Targets follow everything known, not only what serves: a server
		// that is down must be seen to come back.
		for {
			_, _, changed := n.view.Snapshot()
			var addrs []netip.AddrPort
			for _, e := range n.view.AllEndpoints(s.cfg.Name) {
				addrs = append(addrs, e.Addr)
			}
			checker.SetTargets(addrs)
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
			}
		}
	})
	g.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-checker.Changed():
				n.view.RecordHealth(s.cfg.Name, checker.Results())
			}
		}
	})
	if s.resetter != nil {
		g.Go(func() error {
			s.resetter.run(ctx, func() (map[netip.AddrPort]health.Result, <-chan struct{}) {
				_, _, changed := n.view.Snapshot()
				return checker.Results(), changed
			})
			return nil
		})
	}
	if s.cfg.SRV != "" {
		f := &srvFinder{service: s.cfg, view: n.view, log: n.log, lookup: lookupSRV, verify: verifyByHealthCheck(cfg)}
		g.Go(func() error { return f.run(ctx) })
	}
	if n.hosts != nil {
		h := &hostsFallback{service: s.cfg, names: qualifiedNameAndAliases(n.cfg, s.cfg), path: n.cfg.Hosts.Path, view: n.view, cache: n.cache, log: n.log, verify: verifyByHealthCheck(cfg)}
		g.Go(func() error { return h.run(ctx) })
	}
	if !s.cfg.Publish.IsZero() {
		g.Go(func() error { return n.runPublisher(ctx, s.cfg, cfg) })
	}
	return g.Wait()
}

// runPublisher publishes this node's own server while it answers. Its checks are more
// frequent than those of other nodes, over a connection that stays open within the
// machine, so that this node is the first to know.
func (n *Node) runPublisher(ctx context.Context, s config.Service, cfg health.Config) error {
	cfg.Interval = 200 * time.Millisecond
	checker, err := health.New(cfg)
	if err != nil {
		return err
	}
	p := &publisher{
		service: s.Name,
		names:   qualifiedNameAndAliases(n.cfg, s),
		addr:    netip.AddrPortFrom(s.Publish.Addr().Unmap(), s.Publish.Port()),
		checker: checker,
		view:    n.view,
		log:     n.log,
		mesh:    n.mesh,
		creds:   n.identity,
	}
	checker.SetTargets([]netip.AddrPort{p.addr})
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return checker.Run(ctx) })
	g.Go(func() error { return p.run(ctx) })
	return g.Wait()
}

// isReady reports whether the first service has endpoints, and returns a channel that is closed when that may change.
func (n *Node) isReady() (bool, <-chan struct{}) {
	sets, _, changed := n.view.Snapshot()
	_, ok := sets[n.cfg.Services[0].Name]
	return ok, changed
}

// readyTimeout is when a daemon reports readiness even without endpoints. It is less than the units' TimeoutStartSec,
// at which systemd would kill the daemon repeatedly during a network outage, and a peer would leave the mesh each time.
const readyTimeout = 45 * time.Second

// NotifyServiceManager reports readiness by sd_notify(3) once ready returns true, or after 45 s; feeds the watchdog;
// and reports the stop when ctx ends. ready also returns a channel that is closed when its result may have changed.
func NotifyServiceManager(ctx context.Context, notify func(state string), log *slog.Logger, ready func() (ok bool, changed <-chan struct{})) {
	defer notify("STOPPING=1")
	known, announced := false, false
	late := time.NewTimer(readyTimeout)
	defer late.Stop()
	var watchdog <-chan time.Time
	if usec, err := strconv.ParseInt(os.Getenv("WATCHDOG_USEC"), 10, 64); err == nil && usec > 0 {
		tick := time.NewTicker(time.Duration(usec) * time.Microsecond / 2)
		defer tick.Stop()
		watchdog = tick.C
	}
	for {
		ok, changed := ready()
		if ok && !known {
			known = true
			log.Info("ready")
		}
		if known && !announced {
			announced = true
			notify("READY=1")
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-late.C:
			if !announced {
				announced = true
				log.Warn("no address known yet; reporting readiness anyway, so that other services can start", "after", readyTimeout.String())
				notify("READY=1")
			}
		case <-watchdog:
			notify("WATCHDOG=1")
		}
	}
}

// newServices creates the state of each configured service, with its local balancer if it has one; nothing runs yet.
func (n *Node) newServices() {
	for _, cfg := range n.cfg.Services {
		s := &service{cfg: cfg}
		if !cfg.Balance.IsZero() {
			s.balancer = balance.New(balance.Config{
				Name:   cfg.Name,
				Logger: n.log,
				OnDialFailure: func(addr netip.AddrPort, err error) {
					if c := s.checker.Load(); c != nil {
						c.Report(addr, err)
					}
				},
			})
		}
		n.services = append(n.services, s)
	}
}
