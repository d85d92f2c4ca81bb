package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/node/record"
	"github.com/muster-dev/muster/internal/node/status"
)

// meshRestartInterval is the time between two attempts to join the gossip mesh.
const meshRestartInterval = 5 * time.Second

// A restartingMesh recreates the gossip mesh when it fails, so that a port in use or a damaged keyring does not affect
// the hosts block or the balancer.
type restartingMesh struct {
	create     func() (GossipMesh, error)
	conditions *conditions

	current atomic.Pointer[GossipMesh] // nil while there is none
}

var _ GossipMesh = (*restartingMesh)(nil)

// Run runs the gossip mesh, and after each failure reports it and starts a new one. It returns only when ctx ends.
func (r *restartingMesh) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		err := r.runUntilFailure(ctx)
		if ctx.Err() != nil {
			return err
		}
		r.conditions.set("gossip mesh", errors.Join(err, errNoMesh))
		select {
		case <-ctx.Done():
		case <-time.After(meshRestartInterval):
		}
	}
	return nil
}

var errNoMesh = errors.New("this node sends and receives no gossip until the mesh restarts")

func (r *restartingMesh) runUntilFailure(ctx context.Context) error {
	o := r.current.Load()
	if o == nil {
		made, err := r.create()
		if err != nil {
			return err
		}
		o = &made
		r.current.Store(o)
	}
	defer r.current.Store(nil)
	// The mesh counts as working once it has run for a moment: a port in use fails at once.
	works := time.AfterFunc(meshRestartInterval/5, func() { r.conditions.set("gossip mesh", nil) })
	defer works.Stop()
	return (*o).Run(ctx)
}

// Publish implements GossipMesh. Without a mesh the record is dropped; the next refresh publishes it.
func (r *restartingMesh) Publish(s record.Signed) error {
	if o := r.current.Load(); o != nil {
		return (*o).Publish(s)
	}
	return nil
}

// Records returns the address records that the gossip mesh has now; none while it is restarting.
func (r *restartingMesh) Records() (none record.Set) {
	if o := r.current.Load(); o != nil {
		return (*o).Records()
	}
	return none
}

// Changed returns a channel that signals new gossip records. Call it again after each change and at least every second.
func (r *restartingMesh) Changed() <-chan struct{} {
	if o := r.current.Load(); o != nil {
		return (*o).Changed()
	}
	return nil
}

// View returns the gossip mesh's state for the status report, or nil while it is restarting.
func (r *restartingMesh) View() *status.MeshView {
	if o := r.current.Load(); o != nil {
		return (*o).View()
	}
	return nil
}

// prepareMesh creates the gossip mesh, if one is configured.
func (n *Node) prepareMesh() error {
	if n.cfg.Mesh == nil {
		return nil
	}
	r := &restartingMesh{create: n.newMesh, conditions: n.conditions}
	n.mesh = r
	first, err := r.create()
	if err == nil {
		r.current.Store(&first)
	}
	return err
}

func (n *Node) newMesh() (GossipMesh, error) {
	roots, err := n.cfg.ReadTrustedRoots(n.cfg.CAFile())
	if err != nil {
		return nil, fmt.Errorf("ca %w", err)
	}
	verifier := record.Verifier{
		Identity: identity.Verifier{Roots: roots, Cluster: n.cfg.Cluster},
		Networks: n.cfg.Mesh.Networks,
	}
	for _, s := range n.cfg.Services {
		verifier.Names = append(verifier.Names, qualifiedNameAndAliases(n.cfg, s)...)
	}
	return n.opts.NewMesh(n.cfg, verifier, n.log)
}
