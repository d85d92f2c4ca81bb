package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/timing"
)

// identityPollInterval is how often the node checks for new identity files, a new token or another pin.
const identityPollInterval = 10 * time.Second

// enrollTimeout bounds one enrollment attempt, so that a token that appears meanwhile is seen.
const enrollTimeout = time.Minute

// An identityStore has the node's current identity, and notifies waiters when it changes. Safe for concurrent use.
type identityStore struct {
	mu      sync.Mutex
	creds   *enrol.Credentials // guarded by mu
	changed chan struct{}      // guarded by mu; closed and replaced when creds is
}

func newIdentityStore() *identityStore { return &identityStore{changed: make(chan struct{})} }

// get returns the identity, nil while there is none, and a channel that is closed when
// there is another.
func (h *identityStore) get() (*enrol.Credentials, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.creds, h.changed
}

func (h *identityStore) set(creds *enrol.Credentials) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.creds = creds
	close(h.changed)
	h.changed = make(chan struct{})
}

// await returns the identity as soon as there is one, or nil when ctx ended first.
func (h *identityStore) await(ctx context.Context) *enrol.Credentials {
	for {
		creds, changed := h.get()
		if creds != nil {
			return creds
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// runWithCurrent runs do with the identity, and restarts it whenever the identity changes, until ctx ends.
func (h *identityStore) runWithCurrent(ctx context.Context, do func(context.Context, *enrol.Credentials) error) error {
	for h.await(ctx) != nil && ctx.Err() == nil {
		creds, changed := h.get()
		g, run := errgroup.WithContext(ctx)
		run, stop := context.WithCancel(run)
		g.Go(func() error {
			defer stop()
			return do(run, creds)
		})
		g.Go(func() error {
			defer stop()
			select {
			case <-changed:
			case <-run.Done():
			}
			return nil
		})
		if err := g.Wait(); err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return nil
}

// maintainIdentity obtains an identity, renews it, and replaces it when the cluster's CA changes. No failure stops the
// daemon: the known endpoints serve without an identity, too.
func (n *Node) maintainIdentity(ctx context.Context) error {
	if n.cfg.Role == identity.Worker && !n.cfg.UsesEnrollment() {
		// The worker needs no identity, but may have been given one for the API.
		if creds, err := enrol.LoadCredentials(n.cfg.StateDir, n.cfg.Identity(), n.log); err == nil {
			n.identity.set(creds)
		}
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.identity.runWithCurrent(ctx, n.keepRenewed) })
	g.Go(func() error {
		for {
			n.ensureIdentity(ctx)
			if timing.Sleep(ctx, identityPollInterval) != nil {
				return nil
			}
		}
	})
	return g.Wait()
}

// keepRenewed renews credentials until ctx ends, as soon as a renewer is available.
func (n *Node) keepRenewed(ctx context.Context, creds *enrol.Credentials) error {
	for {
		by, err := n.renewer()
		n.conditions.set("certificate renewal", err)
		if err == nil {
			return creds.RunRenewal(ctx, by)
		}
		if timing.Sleep(ctx, identityPollInterval) != nil {
			return nil
		}
	}
}

// ensureIdentity makes sure, once, that the node has the identity that its files, its
// configuration and its token allow.
func (n *Node) ensureIdentity(ctx context.Context) {
	was, _ := n.identity.get()
	creds, err := n.obtainCredentials(ctx, was)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		why := err.Error()
		if last := n.identityError.Swap(&why); last == nil || *last != why {
			n.log.Error("no node certificate", "err", err, "retry", identityPollInterval.String())
		}
	default:
		n.identityError.Store(nil)
		if creds != was {
			n.identity.set(creds)
			n.markCAReady()
		}
	}
}

// obtainCredentials returns the credentials that the node should have now: was, if they are still acceptable.
func (n *Node) obtainCredentials(ctx context.Context, was *enrol.Credentials) (*enrol.Credentials, error) {
	if n.cfg.Role == identity.ControlPlane {
		if was != nil {
			return was, nil // renewed in place, and reloaded if the files change
		}
		return loadControlPlane(n.cfg, n.log)
	}
	client, err := n.newEnrollmentClient()
	if err != nil {
		return nil, err
	}
	revoked := was != nil && n.stream != nil && n.stream.Refused.Load()
	if was != nil && client.Accepts(was) && !revoked {
		return was, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, enrollTimeout, fmt.Errorf("not enrolled within %s", humanize.Duration(enrollTimeout)))
	defer cancel()
	if revoked && client.Accepts(was) {
		creds, err := enrol.EnrolAnew(ctx, n.cfg.StateDir, client, n.cfg.Discovery.TokenFile, n.cfg.Identity())
		if err != nil {
			return nil, fmt.Errorf("the control plane rejects the node certificate; %w", err)
		}
		return creds, nil
	}
	return enrol.LoadOrEnrol(ctx, n.cfg.StateDir, client, n.cfg.Discovery.TokenFile, n.cfg.Identity())
}

// loadControlPlane reads a control-plane node's identity. An expired certificate is reissued if the node has the CA's
// key.
func loadControlPlane(c config.Config, log *slog.Logger) (*enrol.Credentials, error) {
	creds, err := enrol.LoadCredentials(c.StateDir, c.Identity(), log)
	if errors.Is(err, enrol.ErrExpired) && c.Discovery != nil && c.Discovery.CAKey != "" {
		ca, failed := enrol.LoadCA(c.EnrolledCAFile(), c.Discovery.CAKey, c.Cluster)
		if failed == nil {
			failed = ca.ReissueExpired(c.StateDir, c.Identity())
		}
		if failed != nil {
			return nil, fmt.Errorf("%w; and %w", err, failed)
		}
		log.Warn("the node certificate had expired, and was reissued with the CA key on this node", "node", c.Node)
		creds, err = enrol.LoadCredentials(c.StateDir, c.Identity(), log)
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil {
		return creds, err
	}
	return nil, fmt.Errorf("%w; a control-plane node gets its certificate from muster init", err)
}

// renewer returns the renewer of the node's certificate: the CA itself if this node has its key, or else an enrollment
// client.
func (n *Node) renewer() (enrol.Renewer, error) {
	if d := n.cfg.Discovery; n.cfg.Role == identity.ControlPlane && d != nil && d.CAKey != "" {
		if ca, err := enrol.LoadCA(n.cfg.EnrolledCAFile(), d.CAKey, n.cfg.Cluster); err == nil {
			return ca, nil
		}
	}
	return n.newEnrollmentClient()
}

// reportIdentity adds the node's identity and its problems to r.
func (n *Node) reportIdentity(r *status.Report) {
	creds, _ := n.identity.get()
	why := ""
	if w := n.identityError.Load(); w != nil {
		why = ": " + config.OneLineOf(*w)
	}
	if creds == nil {
		if n.stream != nil {
			r.Problems = append(r.Problems, "not enrolled yet"+why)
		} else if why != "" {
			r.Problems = append(r.Problems, "no node certificate"+why)
		}
		return
	}
	leaf := creds.Current().Leaf
	r.Identity, r.Expires = creds.Identity().String(), &leaf.NotAfter
	switch left := time.Until(leaf.NotAfter); {
	case left <= 0:
		r.Problems = append(r.Problems, fmt.Sprintf("the node certificate expired at %s%s", leaf.NotAfter.Format(time.RFC3339), why))
	case why != "":
		r.Problems = append(r.Problems, "the node certificate cannot be replaced"+why)
	case left < leaf.NotAfter.Sub(leaf.NotBefore)/4:
		// Renewal is due at a third.
		overdue := cmp.Or(creds.RenewalError(), "it has not been renewed")
		r.Problems = append(r.Problems, fmt.Sprintf("the node certificate expires at %s: %s", leaf.NotAfter.Format(time.RFC3339), config.OneLineOf(overdue)))
	}
}
