package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/node/record"
	"github.com/muster-dev/muster/internal/node/status"
)

// revivePause is the time between two attempts to take part in the overlay.
const revivePause = 5 * time.Second

// A revived overlay is one that is made anew when it fails: a port that is taken, or a
// keyring that is damaged, must cost the node neither its hosts block nor its balancer.
type revived struct {
	make     func() (GossipOverlay, error)
	troubles *troubles
	log      *slog.Logger

	current atomic.Pointer[GossipOverlay] // nil while there is none
}

var _ GossipOverlay = (*revived)(nil)

// Run implements GossipOverlay. It ends with ctx alone.
func (r *revived) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		err := r.runOnce(ctx)
		if ctx.Err() != nil {
			return err
		}
		r.troubles.note("gossip mesh", errors.Join(err, errNoOverlay))
		select {
		case <-ctx.Done():
		case <-time.After(revivePause):
		}
	}
	return nil
}

var errNoOverlay = errors.New("this node sends and receives no gossip until the mesh restarts")

func (r *revived) runOnce(ctx context.Context) error {
	o := r.current.Load()
	if o == nil {
		made, err := r.make()
		if err != nil {
			return err
		}
		o = &made
		r.current.Store(o)
	}
	defer r.current.Store(nil)
	// Only one that lasts works: a port in use shows at once.
	works := time.AfterFunc(revivePause/5, func() { r.troubles.note("gossip mesh", nil) })
	defer works.Stop()
	return (*o).Run(ctx)
}

// Publish implements GossipOverlay. What is not published now is with the next refresh.
func (r *revived) Publish(s record.Signed) error {
	if o := r.current.Load(); o != nil {
		return (*o).Publish(s)
	}
	return nil
}

// Records implements GossipOverlay.
func (r *revived) Records() (none record.Set) {
	if o := r.current.Load(); o != nil {
		return (*o).Records()
	}
	return none
}

// Changed implements GossipOverlay. It is asked for anew after each change, and at least
// each second.
func (r *revived) Changed() <-chan struct{} {
	if o := r.current.Load(); o != nil {
		return (*o).Changed()
	}
	return nil
}

// View implements GossipOverlay.
func (r *revived) View() *status.OverlayView {
	if o := r.current.Load(); o != nil {
		return (*o).View()
	}
	return nil
}

// prepareOverlay makes the overlay that the configuration asks for.
func (n *Node) prepareOverlay() error {
	if n.cfg.Overlay == nil {
		return nil
	}
	r := &revived{make: n.makeOverlay, troubles: n.troubles, log: n.log}
	n.overlay = r
	first, err := r.make()
	if err == nil {
		r.current.Store(&first)
	}
	return err
}

func (n *Node) makeOverlay() (GossipOverlay, error) {
	roots, err := n.cfg.Roots(n.cfg.CAFile())
	if err != nil {
		return nil, fmt.Errorf("ca %w", err)
	}
	verifier := record.Verifier{
		Identity: identity.Verifier{Roots: roots, Cluster: n.cfg.Cluster},
		Networks: n.cfg.Overlay.Networks,
	}
	for _, s := range n.cfg.Services {
		verifier.Names = append(verifier.Names, fullNames(n.cfg, s)...)
	}
	return n.opts.NewOverlay(n.cfg, verifier, n.log)
}
