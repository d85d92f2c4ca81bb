package dual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/timing"
)

// Mesh is this node's member of one gossip mesh. The nodes of packages weave and kopsmemberlist implement it.
type Mesh interface {
	// Run takes part until ctx ends. It is called once.
	Run(ctx context.Context) error
	State() []legacy.Entry
	Changed() <-chan struct{}
	Synced() <-chan struct{}
	Publish(key, value string) error
	Ties() []legacy.Tie
	// Members names the other peers that are within reach.
	Members() []string
	// Reaches reports whether another peer within reach is at an address that matches.
	Reaches(match func(netip.Addr) bool) bool
	// Reseed makes the mesh query its seeds now.
	Reseed()
}

// MeshFactory creates one of the two meshes, and recreates it after each failure.
type MeshFactory struct {
	Name string // in reports
	Make func() (Mesh, error)
}

// Config configures a pair.
type Config struct {
	// Primary is read and written. Required.
	Primary MeshFactory
	// Secondary is written, and compared with the primary. No secondary if Make is nil.
	Secondary MeshFactory
	// Logger gets failures and restarts; nil discards.
	Logger *slog.Logger
}

// The backoff before a failed mesh is restarted: doubled each time, and reset once the mesh has run for longer than
// maxBackoff.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// Pair runs one or two meshes. It is safe for concurrent use.
type Pair struct {
	log     *slog.Logger
	runners []*meshRunner // the primary first
	started atomic.Bool

	mu      sync.Mutex        // guards the variable fields of runners, and the fields below
	own     map[string]string // what was written, by key
	changed chan struct{}     // closed at the next change
}

// meshRunner tracks one mesh across restarts. The fields from mesh on are guarded by the pair's mu.
type meshRunner struct {
	MeshFactory
	secondary bool
	mesh      Mesh         // the current instance, or the last
	previous  legacy.State // state of earlier instances
	status    Status
	hasRun    bool // or failed for another reason than its port
}

// Status is the status of one mesh.
type Status struct {
	Name     string
	Err      error // nil while it runs
	Failures int   // since the start
}

// New creates the primary and the optional secondary gossip mesh, which do nothing until Run but may be written to.
func New(cfg Config) (*Pair, error) {
	if cfg.Primary.Make == nil {
		return nil, errors.New("configure gossip: no primary mesh")
	}
	p := &Pair{log: cfg.Logger, own: make(map[string]string), changed: make(chan struct{})}
	p.log = cmp.Or(p.log, slog.New(slog.DiscardHandler))
	var errs []error
	for i, s := range []MeshFactory{cfg.Primary, cfg.Secondary} {
		if s.Make == nil {
			continue
		}
		mesh, err := s.Make()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s mesh: %w", s.Name, err))
			continue
		}
		p.runners = append(p.runners, &meshRunner{MeshFactory: s, secondary: i > 0, mesh: mesh, status: Status{Name: s.Name}})
	}
	return p, errors.Join(errs...)
}

// Run runs the meshes until ctx ends and all of them have ended. A mesh that fails is restarted; see Status. Run
// returns an error only if it was called before, if its only mesh fails, or if both ports are taken from the start,
// which means that another process is gossiping on this node.
func (p *Pair) Run(ctx context.Context) error {
	if p.started.Swap(true) {
		return errors.New("run gossip: already started")
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, s := range p.runners {
		group.Go(func() error { return p.runWithRestarts(ctx, s) })
	}
	return group.Wait()
}

// portsInUseError returns an error if no mesh has ever run because its port is in use. The caller does not hold mu.
func (p *Pair) portsInUseError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var errs []error
	for _, s := range p.runners {
		if s.hasRun || !errors.Is(s.status.Err, syscall.EADDRINUSE) {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s mesh: %w", s.Name, s.status.Err))
	}
	return errors.Join(errs...)
}

// runWithRestarts runs one mesh until ctx ends.
func (p *Pair) runWithRestarts(ctx context.Context, s *meshRunner) error {
	wait := minBackoff
	mesh, recreated := p.currentMesh(s), false
	var err error
	for {
		start := time.Now()
		if err == nil {
			err = p.runOnce(ctx, s, mesh, recreated)
		}
		if ctx.Err() != nil {
			return nil
		}
		if err == nil {
			err = errors.New("stopped unexpectedly")
		}
		if len(p.runners) == 1 {
			return err
		}
		if time.Since(start) > maxBackoff {
			wait = minBackoff
		}
		p.recordFailure(s, err, wait)
		if err := p.portsInUseError(); err != nil {
			return err
		}
		if timing.Sleep(ctx, wait) != nil {
			return nil
		}
		wait = min(2*wait, maxBackoff)
		mesh, err = p.recreate(s)
		recreated = true
	}
}

// Primary returns the current instance of the primary mesh.
func (p *Pair) Primary() Mesh { return p.currentMesh(p.runners[0]) }

// Reseed makes both meshes query their seeds now.
func (p *Pair) Reseed() {
	for _, s := range p.runners {
		p.currentMesh(s).Reseed()
	}
}

func (p *Pair) currentMesh(s *meshRunner) Mesh {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.mesh
}

// runOnce runs a mesh until it or ctx ends, and forwards its changes.
func (p *Pair) runOnce(ctx context.Context, s *meshRunner, mesh Mesh, recreated bool) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	changed := mesh.Changed()
	var watch sync.WaitGroup
	watch.Go(func() {
		synced := mesh.Synced()
		if !recreated {
			synced = nil
		}
		for {
			select {
			case <-ctx.Done():
				return
			case <-changed:
				changed = mesh.Changed() // before notifying, or a change just after a read is missed
				p.notify()
			case <-synced:
				synced = nil
				p.republishOwnRecords(s, mesh)
			}
		}
	})
	err := mesh.Run(ctx)
	stop()
	watch.Wait()
	return err
}

// notify wakes the callers that wait on the channel from Changed.
func (p *Pair) notify() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.changed = make(chan struct{})
}

// recordFailure stores err in the mesh's status, and logs that the mesh is restarted after wait.
func (p *Pair) recordFailure(s *meshRunner, err error, wait time.Duration) {
	p.mu.Lock()
	level := slog.LevelWarn
	if before := s.status.Err; before != nil && before.Error() == err.Error() {
		level = slog.LevelDebug
	}
	s.hasRun = s.hasRun || !errors.Is(err, syscall.EADDRINUSE)
	s.status.Err = err
	s.status.Failures++
	p.mu.Unlock()
	p.log.Log(context.Background(), level, "gossip mesh is not running; retrying", "overlay", s.Name, "secondary", s.secondary, "error", err, "in", wait)
}

// recreate creates a new instance of a mesh, and keeps the state of the old one.
func (p *Pair) recreate(s *meshRunner) (Mesh, error) {
	mesh, err := s.Make()
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, err := s.previous.Merge(legacy.Append(nil, s.mesh.State()...)); err != nil {
		return nil, fmt.Errorf("restore the received records: %w", err)
	}
	s.mesh = mesh
	s.status.Err = nil
	p.log.Info("gossip mesh restarted", "overlay", s.Name, "secondary", s.secondary)
	return mesh, nil
}

// republishOwnRecords writes our records to a new instance that has received a peer's state, except those that another writer has
// replaced since.
func (p *Pair) republishOwnRecords(s *meshRunner, mesh Mesh) {
	p.mu.Lock()
	defer p.mu.Unlock()
	versions := make(map[string]uint64)
	for _, e := range mesh.State() {
		versions[e.Key] = e.Version
	}
	for key, want := range p.own {
		ours, _ := s.previous.Get(key)
		if ours.Value != want || ours.Tombstone || versions[key] > ours.Version {
			continue
		}
		if err := mesh.Publish(key, want); err != nil {
			p.log.Warn("cannot republish this node's record", "overlay", s.Name, "key", key, "error", err)
		}
	}
}
