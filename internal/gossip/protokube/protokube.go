// Package protokube is muster-peer in the place of kOps's protokube: it takes part in a cluster's legacy gossip, on the
// same ports and together with real protokubes, and keeps the hosts block of its node.
//
// It is thin: the meshes communicate, package legacy decides which records are accepted, package hosts writes the
// block. This package adds what is published: the zone marker, and this node's own servers while they answer. In a kOps
// cluster dns-controller publishes servers, without checking them. Package controlplane maintains add-ons and node labels, as
// protokube does on control-plane nodes of kOps 1.35 and older.
//
// It is not for new clusters, and cannot verify who wrote a record: accepted records are restricted by names, networks
// and time only.
//
// Invariants: the block is never emptied, a record never loses its last address, and the addresses accepted last
// survive a restart without peers. Secrets are never logged.
package protokube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/protokube/controlplane"
	"github.com/muster-dev/muster/internal/node"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/status"
)

// Mesh is the gossip network that a daemon takes part in: one legacy mesh, or a pair of them. Implementations are safe
// for concurrent use.
type Mesh interface {
	// Run takes part until ctx ends. It returns an error only if it cannot.
	Run(ctx context.Context) error
	// Publish replaces the value of a key, even one that peers disagree on. It may be called before Run. It fails with
	// legacy.ErrAheadOfClock if the new version would be ahead of the clock.
	Publish(key, value string) error
	// State returns the current records.
	State() State
	// Changed returns a channel that is closed at the next change of State.
	Changed() <-chan struct{}
	// Synced reports whether the full state of some peer has been received.
	Synced() bool
	// View returns the mesh's status, for display.
	View() View
	// Reaches reports whether another peer within reach is at an address that matches.
	Reaches(match func(netip.Addr) bool) bool
	// Reseed makes the mesh query its seeds now.
	Reseed()
}

// State is the records of a mesh.
type State struct {
	Entries []legacy.Entry // in the order of keys; of two meshes, the primary's
	Ties    []legacy.Tie   // keys for which peers of the primary have another value with the same version
	Differ  []string       // keys with another value in the secondary
}

// View is a mesh's status.
type View struct {
	Members  []string // reachable peers
	Problems []string // one line each
}

// MeshConfig configures a mesh.
type MeshConfig struct {
	Node               string
	Primary, Secondary Gossip
	// ConnLimit is the greatest number of connections in a mesh; 0 means no limit.
	ConnLimit int
	// Seeds returns addresses of possible peers of the primary; port 0 means its own port. Peers of the secondary are
	// at the same addresses, on its own port.
	Seeds func(context.Context) ([]netip.AddrPort, error)
	Log   *slog.Logger
}

// OpenFunc creates the mesh that a node takes part in.
type OpenFunc func(MeshConfig) (Mesh, error)

// daemon is one node in protokube's place.
type daemon struct {
	cfg     Config
	log     *slog.Logger
	notify  func(string)
	started time.Time

	openHosts       func() (*os.File, error)           // nil where this process may write the hosts file itself
	newChecker      func(name string) (checker, error) // for omitted servers; nil without a CA
	dial            dialFunc                           // for probes of the gossip port
	writeFile       writeFileFunc                      // for the saved addresses
	mesh            Mesh
	table           *addressTable
	keeper          *hosts.Keeper
	addons          *controlplane.Keeper // nil unless the node maintains add-ons or labels
	publishers      []*publisher
	writes          writePacer
	noWorkerGossips atomic.Bool // the workers refused connections to the gossip port when they were last probed
	markerErr       lastError   // of publishing the zone marker
	statusErr       lastError   // of serving the status
	saveErr         lastError   // of saving the addresses
}

type writeFileFunc func(path string, data []byte, perm os.FileMode) error

func newDaemon(cfg Config, open OpenFunc, notify func(string), log *slog.Logger) (*daemon, error) {
	if err := cfg.checkFiles(); err != nil {
		return nil, err
	}
	mesh, err := open(MeshConfig{Node: cfg.Node, Primary: cfg.Primary, Secondary: cfg.Secondary, ConnLimit: cfg.ConnLimit, Seeds: cfg.meshSeeds, Log: log})
	if err != nil {
		return nil, err
	}
	d := &daemon{
		cfg: cfg, log: log, notify: notify, dial: new(net.Dialer).DialContext, writeFile: atomicfile.Write,
		mesh: mesh, table: newAddressTable(cfg, log),
	}
	hostsConfig := cfg.hostsConfig(log)
	hostsConfig.OpenFile = d.openHostsFile
	d.keeper = hosts.NewKeeper(hostsConfig, d.table.hostEntries)
	if cfg.Addons != nil {
		d.addons = controlplane.NewKeeper(*cfg.Addons, log)
	}
	if cfg.CA == "" {
		return d, nil
	}
	roots, err := readCACertPool(cfg.CA)
	if err != nil {
		if len(cfg.Publish) > 0 {
			return nil, err
		}
		log.Warn("cannot check servers, so they are removed from the hosts block as soon as a record omits them", "err", err)
		return d, nil
	}
	d.enableOmittedChecks(roots)
	for _, p := range cfg.Publish {
		publisher, err := newPublisher(p, roots, d.table, mesh, &d.writes, log)
		if err != nil {
			return nil, err
		}
		d.publishers = append(d.publishers, publisher)
	}
	return d, nil
}

// hostsConfig says how the hosts block is written. protokube syncs nothing (v1.36.2:protokube/pkg/gossip/dns/hosts/hosts.go:216), so a
// busy disk does not delay it either.
func (c Config) hostsConfig(log *slog.Logger) hosts.Config {
	return hosts.Config{Path: c.HostsFile, StateDir: c.StateDir, Watch: c.watch, WriteBeforeSync: true, Logger: log}
}

func (d *daemon) openHostsFile() (*os.File, error) {
	if d.openHosts != nil {
		return d.openHosts()
	}
	return os.OpenFile(d.cfg.HostsFile, os.O_RDWR, 0)
}

// writableDirs returns the directories in which the daemon creates files.
func (c Config) writableDirs() []string {
	dirs := []string{c.StateDir}
	if c.Status.Socket != "" {
		dirs = append(dirs, filepath.Dir(c.Status.Socket))
	}
	return dirs
}

func (d *daemon) run(ctx context.Context) error {
	d.started = time.Now()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return d.mesh.Run(ctx) })
	g.Go(func() error { return d.watchMesh(ctx) })
	g.Go(func() error { return d.keeper.Run(ctx) })
	g.Go(func() error {
		return node.ListenAndServeStatus(ctx, d.cfg.Status, statusErrorHandler(&d.statusErr, d.log), d.report)
	})
	g.Go(func() error {
		d.saveLoop(ctx)
		return nil
	})
	if d.addons != nil {
		g.Go(func() error {
			d.addons.Run(ctx)
			return nil
		})
	}
	if d.cfg.instances != nil {
		g.Go(func() error {
			d.followControlPlane(ctx)
			return nil
		})
	}
	stateSynced := make(chan struct{})
	if len(d.publishers) > 0 {
		g.Go(func() error {
			d.pacePublishers(ctx, stateSynced)
			return nil
		})
	}
	for _, p := range d.publishers {
		g.Go(func() error { return p.run(ctx, stateSynced) })
	}
	g.Go(func() error {
		node.NotifyServiceManager(ctx, d.notify, d.log, d.table.ready)
		return nil
	})
	return g.Wait()
}

// awaitSync waits until the state of a peer has been received. It has no timeout, because publishing without that state
// would overwrite other nodes' addresses with a greater version, and without a peer nobody would receive the write
// anyway. It returns at once on a node that is its own only seed.
func (d *daemon) awaitSync(ctx context.Context) {
	if d.cfg.isOnlySeed(ctx) {
		return
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for !d.mesh.Synced() {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// refreshInterval is how often something is tried again without a change: a write that failed, or a record with a version in
// the future, which is accepted once its time has come.
const refreshInterval = 5 * time.Second

// watchMesh evaluates every state of the mesh, and keeps the zone marker published.
func (d *daemon) watchMesh(ctx context.Context) error {
	var checks sync.WaitGroup
	defer checks.Wait()
	for {
		changed := d.mesh.Changed()
		entries := d.mesh.State().Entries
		for _, l := range d.table.update(entries, time.Now()) {
			checks.Go(func() { d.watchOmitted(ctx, l) })
		}
		err := d.publishMarker(entries)
		var retry <-chan time.Time
		if err != nil || d.table.hasFutureRecords() {
			retry = time.After(refreshInterval)
		}
		switch {
		case errors.Is(err, legacy.ErrAheadOfClock): // until the retry
		case !d.markerErr.set(err):
		case err != nil:
			d.log.Error("cannot publish the zone marker", "err", err)
		default:
			d.log.Info("published the zone marker")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-retry:
		}
	}
}

// publishMarker publishes the zone marker if it is missing: kOps's dns-controller publishes nothing before it sees
// it.
func (d *daemon) publishMarker(entries []legacy.Entry) error {
	for _, e := range entries {
		if e.Key == legacy.MarkerKey && e.Value == legacy.MarkerValue && !e.Tombstone {
			return nil
		}
	}
	return d.mesh.Publish(legacy.MarkerKey, legacy.MarkerValue)
}

// conflictProblems describes the names for which other nodes may read a different value.
func conflictProblems(state State, names []string) (problems []string) {
	concerns := func(text string) bool {
		key, err := legacy.ParseKey(text)
		return err == nil && slices.Contains(names, key.Name)
	}
	for _, tie := range state.Ties {
		if concerns(tie.Local.Key) {
			problems = append(problems, fmt.Sprintf("peers disagree on %s, which was written twice in one second: this node has %q, and another has %q; the next write resolves the conflict",
				tie.Local.Key, tie.Local.Value, tie.Remote.Value))
		}
	}
	for _, key := range state.Differ {
		if concerns(key) {
			problems = append(problems, key+" is different or missing in the secondary gossip mesh; the next write resolves that")
		}
	}
	return problems
}

// statusErrorHandler returns a callback that records and logs errors of the status endpoint, which must not stop the
// daemon. A nil error clears the record.
func statusErrorHandler(status *lastError, log *slog.Logger) func(part string, err error) {
	return func(part string, err error) {
		if status.set(err) && err != nil {
			log.Error("cannot serve the status endpoint", "part", part, "err", err)
		}
	}
}

func addAddonsStateToReport(r *status.Report, k *controlplane.Keeper) {
	if r.AddonsAndLabels = k.State(); r.AddonsAndLabels != controlplane.Done {
		r.Problems = append(r.Problems, r.AddonsAndLabels)
	}
}

// binaryName is the daemon's name in reports.
const binaryName = "muster-peer protokube"

// report returns the daemon's current state, in the form common to all node daemons.
func (d *daemon) report() status.Report {
	r := status.Report{
		Binary:  binaryName,
		Cluster: d.cfg.Cluster,
		Node:    d.cfg.Node,
		Role:    "gossip",
		Uptime:  time.Since(d.started).Seconds(),
	}
	d.table.addToReport(&r)
	if p := d.saveErr.problem("cannot save the addresses for the next start"); p != "" {
		r.Problems = append(r.Problems, p)
	}
	view := d.mesh.View()
	r.Mesh.Members = view.Members
	r.Problems = append(r.Problems, view.Problems...)
	if p := d.markerErr.problem("cannot publish the zone marker, which dns-controller waits for"); p != "" {
		r.Problems = append(r.Problems, p)
	}
	if p := d.statusErr.problem("cannot serve the status endpoint"); p != "" {
		r.Problems = append(r.Problems, p)
	}
	if d.cfg.instances != nil {
		r.Problems = append(r.Problems, d.cfg.instances.problems()...)
	}
	for _, p := range d.publishers {
		if p := p.lastErr.problem("cannot publish this node's server for " + p.publication.Name); p != "" {
			r.Problems = append(r.Problems, p)
		}
	}
	r.Problems = append(r.Problems, conflictProblems(d.mesh.State(), d.cfg.policy().Names)...)
	if d.isIsolated() {
		r.Problems = append(r.Problems, ProblemIsolated)
	}
	r.SetHostsStatus(d.keeper.Status())
	r.AddHostsOverrides(d.keeper.Overrides())
	if d.addons != nil {
		addAddonsStateToReport(&r, d.addons)
	}
	return r
}
