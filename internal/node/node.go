// Package node is the node daemon: it finds the cluster's control plane, keeps
// the answer in the hosts block and behind the local balancer, and on
// control-plane nodes publishes the node itself and serves the workers.
//
// muster-agent and muster-peer are this package. The peer hands in a
// gossip mesh through [Options.NewMesh]; this package imports none, nor any cloud
// SDK, and a test reads the agent's dependencies to keep it so.
//
// Everything that is learned goes into one view ([discovery.View]), and
// everything that acts reads from it. The view never gives up its last address.
//
//	control-plane node                                     worker node
//	own API server --/readyz--> publisher                  boot configuration: addresses, CA pin, one-time token
//	       |                        |                               |
//	       v                        v                               v
//	view <--- records <--- gossip mesh (signed, encrypted)  enroll over TLS, server name checked -> certificate
//	  |  \--- EndpointSlice                                         |
//	  |                                                             v
//	  +--> hosts block                                      view <--- endpoint stream, disk, boot list, health checks
//	  +--> endpoint stream, enrollment (port 7947) -----------^   |
//	                                                              +--> hosts block
//	                                                              +--> local balancer on loopback
//	                                                              +--> resets of connections to dead servers
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/balance"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/record"
	"github.com/muster-dev/muster/internal/node/status"
)

// GossipMesh is the gossip mesh that muster-peer supplies. Implementations are safe for concurrent use.
type GossipMesh interface {
	// Run takes part in the mesh until ctx ends. The last published record has been sent when it returns.
	Run(ctx context.Context) error
	// Publish spreads a record of this node.
	Publish(record.Signed) error
	// Records returns the mesh's records.
	Records() record.Set
	// Changed receives when Records may have changed.
	Changed() <-chan struct{}
	// View describes the mesh for status and metrics.
	View() *status.MeshView
}

// MeshFactory creates the gossip mesh of a configuration. The verifier decides which records are trusted.
type MeshFactory func(config.Config, record.Verifier, *slog.Logger) (GossipMesh, error)

// Options are the settings that a binary passes to its daemon.
type Options struct {
	// Binary and Version identify the binary in logs and status.
	Binary, Version string
	// NewMesh creates the configured gossip mesh. If it is nil, a configuration with a mesh is rejected.
	NewMesh MeshFactory
	// Notify sends the daemon's state to the service manager, in the format of sd_notify(3). Optional.
	Notify func(state string)
	// ConfigFile is the file that the configuration was read from. If it is given, another
	// caPin in it is followed without a restart.
	ConfigFile string
	// OpenHosts opens the hosts file for writing, for a daemon that lacks the permission itself. Optional.
	OpenHosts func() (*os.File, error)
	// InheritedListeners are the sockets that an earlier Run passed to StoreListeners. A balancer with the same address
	// reuses one; the others are closed.
	InheritedListeners []net.Listener
	// StoreListeners hands copies of the balancers' sockets to a process that outlives the daemon, replacing those
	// stored before. During a restart, clients then wait instead of being refused. Optional.
	StoreListeners func([]net.Listener) error
	// Log receives the daemon's events.
	Log *slog.Logger
}

// Node is one node daemon. Make it with [New], then call Run once.
type Node struct {
	cfg     config.Config
	opts    Options
	log     *slog.Logger
	started time.Time

	view          *discovery.View
	cache         *endpointCache
	cachedAtStart map[string][]netip.AddrPort // by service: what an earlier run knew at its end
	services      []*service
	hosts         *hosts.Keeper // nil where disabled
	mesh          GossipMesh
	stream        *discovery.StreamReader // nil without discovery servers
	slice         *discovery.SliceReader  // nil where not configured

	conditions    *conditions
	adopted       chan struct{} // closed once there is nothing left to adopt
	settled       chan struct{} // closed once the hosts block may be written
	identity      *identityStore
	ledger        *enrol.Ledger          // control plane only
	identityError atomic.Pointer[string] // why the last attempt to obtain the right identity failed
	pins          pinReader
	caReadyOnce   sync.Once
	caReady       chan struct{} // closed once the CA's certificate is on disk
}

// service is the runtime state of one configured Service.
type service struct {
	cfg         config.Service
	checker     atomic.Pointer[health.Checker] // nil until the CA is known
	balancer    *balance.Balancer              // nil where not configured
	resetter    *resetter                      // nil where not configured, or not possible
	cannotReset error                          // why it is not possible

	unchecked atomic.Pointer[string] // why there is no checker, where that is an error
	anonymous atomic.Pointer[string] // why checks present no certificate, where they should
}

// New checks the configuration against the machine and prepares a daemon. It opens no socket and starts nothing. Errors
// are configuration errors; the caller, which knows the file, wraps them in a [config.ConfigError].
func New(cfg config.Config, opts Options) (*Node, error) {
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	if opts.Notify == nil {
		opts.Notify = func(string) {}
	}
	if opts.StoreListeners == nil {
		opts.StoreListeners = func([]net.Listener) error { return nil }
	}
	if cfg.Mesh != nil && opts.NewMesh == nil {
		return nil, fmt.Errorf("overlay.listen is set, but %s does not support gossip; run muster-peer, or remove that section", opts.Binary)
	}
	n := &Node{
		cfg: cfg, opts: opts, log: opts.Log,
		view: discovery.NewView(cfg, opts.Log), conditions: newComponentErrorTracker(opts.Log), identity: newIdentityStore(), ledger: newLedger(cfg), pins: pinReader{file: opts.ConfigFile},
		caReady: make(chan struct{}), adopted: make(chan struct{}), settled: make(chan struct{}),
	}
	if err := n.prepareFiles(); err != nil {
		return nil, err
	}
	n.newServices()
	if d := cfg.Discovery; d != nil && len(d.Servers) > 0 {
		n.stream = &discovery.StreamReader{View: n.view, Log: n.log}
	}
	if s := cfg.EndpointSlice; s != nil {
		n.slice = &discovery.SliceReader{Service: s.Service, TokenFile: s.TokenFile, View: n.view, Log: n.log}
	}
	if !cfg.Hosts.Disabled {
		block := &hostsBlock{path: cfg.Hosts.Path, view: n.view, cache: n.cache, adopted: n.adopted, settled: n.settled, last: make(map[string][]hosts.Entry)}
		for _, s := range cfg.Services {
			block.services = append(block.services, hostsService{service: s.Name, names: qualifiedNameAndAliases(cfg, s), adopts: s.AdoptPort != 0})
		}
		n.hosts = hosts.NewKeeper(hosts.Config{Path: cfg.Hosts.Path, StateDir: cfg.StateDir, Watch: true, OpenFile: opts.OpenHosts, Logger: n.log}, block.desiredEntries)
	}
	return n, nil
}

// prepareFiles loads the state on disk. On a node that has never worked, a missing or invalid file is fatal. A node
// that has worked continues with its cached endpoints and reports the problem in its status: a daemon that refused to
// start over an expired certificate would cut the node off from the API.
func (n *Node) prepareFiles() (err error) {
	if n.cache, err = openEndpointCache(n.cfg.StateDir); err != nil {
		n.log.Error("starting without the last good endpoints", "err", err)
	}
	tolerate := func(err error) error {
		if err == nil || !n.cache.hasEntries() {
			return err
		}
		n.log.Error("starting with the saved state despite an error", "err", err)
		return nil
	}
	if err := tolerate(n.cfg.CheckFiles()); err != nil {
		return err
	}
	// If the disk is full, the writers retry later.
	if err := os.MkdirAll(n.cfg.StateDir, 0o755); err != nil && !errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("stateDir: %w", err)
	}
	return tolerate(n.prepareMesh())
}

func qualifiedNameAndAliases(cfg config.Config, s config.Service) []string {
	return lists.Map(append([]string{s.Name}, s.Aliases...), cfg.FullName)
}

// seedView sets each service's initially known server addresses from the configuration and the endpoint cache.
func (n *Node) seedView() {
	learn := func(service string, src endpoint.Source, addrs []netip.AddrPort) {
		if len(addrs) > 0 {
			n.view.SetAddresses(service, src, addrs)
		}
	}
	n.cachedAtStart = make(map[string][]netip.AddrPort)
	for _, s := range n.cfg.Services {
		n.cachedAtStart[s.Name] = n.cache.get(s.Name)
		learn(s.Name, endpoint.Balancer, s.LoadBalancer)
		adopted, _ := n.cache.adopt(s.Name, nil) // nothing new, so nothing to save
		learn(s.Name, endpoint.Boot, lists.Union(s.Addresses, adopted))
		learn(s.Name, endpoint.Disk, n.cachedAtStart[s.Name])
		// Until the source itself reports; see cachedServersNotDown.
		if n.mesh != nil {
			learn(s.Name, endpoint.Mesh, n.cachedAtStart[s.Name])
		} else if n.slice != nil && n.slice.Service == s.Name {
			learn(s.Name, endpoint.Slice, n.cachedAtStart[s.Name])
		}
	}
	if d := n.cfg.Discovery; d != nil {
		learn(discovery.DiscoveryService, endpoint.Boot, d.Servers)
		learn(discovery.DiscoveryService, endpoint.Disk, n.cache.get(discovery.DiscoveryService))
	}
}

// Run runs the daemon until ctx ends, and stops within two seconds. The hosts block
// stays, and so does what this node published, until it expires. It returns nil after an orderly stop.
func (n *Node) Run(ctx context.Context) error {
	n.started = time.Now()
	l, err := n.listen()
	if err != nil {
		return err
	}
	if n.cfg.CAFile() != "" {
		n.markCAReady()
	}
	n.log.Info("started", "program", n.opts.Binary, "version", n.opts.Version, "cluster", n.cfg.Cluster, "node", n.cfg.Node, "role", string(n.cfg.Role))
	defer n.log.Info("stopped")
	n.seedView()
	n.prepareResets()

	// The mesh outlives everything that publishes into it; if it fails, the daemon stops.
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	meshCtx, leave := context.WithCancel(context.WithoutCancel(ctx))
	defer leave()
	var mesh errgroup.Group
	if n.mesh != nil {
		mesh.Go(func() error {
			err := n.mesh.Run(meshCtx)
			stop(err)
			return err
		})
	}

	err = n.runComponents(ctx, l)
	leave()
	if failed := mesh.Wait(); failed != nil {
		return failed
	}
	if errors.Is(err, context.Canceled) {
		return nil // an orderly stop
	}
	return err
}

// runComponents runs everything but the mesh, until ctx ends or a component fails.
func (n *Node) runComponents(ctx context.Context, l *listeners) error {
	g, ctx := errgroup.WithContext(ctx)
	if n.mesh != nil {
		g.Go(func() error { return n.followMesh(ctx) })
	}
	g.Go(func() error { return n.maintainIdentity(ctx) })
	for i, at := range splitStatusByListener(n.cfg.Status) {
		g.Go(func() error {
			return withSocket(ctx, reopenableStatusSocket(at, l.status[i]), n.conditions.set, func(ln net.Listener) error { return status.ServeStatus(ctx, ln, n.Report, n.registry()) })
		})
	}
	g.Go(func() error { return n.persistEndpoints(ctx) })
	g.Go(func() error { return n.adopt(ctx) })
	if n.hosts != nil {
		g.Go(func() error { return n.awaitInitialChecks(ctx) })
		g.Go(func() error { return n.hosts.Run(ctx) })
	}
	for _, s := range n.services {
		g.Go(func() error { return n.runService(ctx, s, l) })
	}
	if d := n.cfg.Discovery; d != nil && !d.Listen.IsZero() {
		g.Go(func() error { return n.watchLedger(ctx) })
		g.Go(func() error {
			open := func() (net.Listener, error) { return listenDiscovery(d) }
			return withSocket(ctx, socket{discoveryCondition, l.discovery, open}, n.conditions.set, func(ln net.Listener) error { return n.serveDiscovery(ctx, ln) })
		})
	}
	if n.stream != nil {
		g.Go(func() error { return n.followDiscovery(ctx) })
	}
	if n.slice != nil {
		g.Go(func() error { return n.followSlice(ctx) })
	}
	g.Go(func() error {
		NotifyServiceManager(ctx, n.opts.Notify, n.log, n.isReady)
		return nil
	})
	return g.Wait()
}
