package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/timing"
)

const (
	// maxStreams is how many endpoint streams one node may have open here. It needs one,
	// and has another for a moment when it does not trust the first.
	maxStreams = 4
	// revocationCheckInterval is how often the certificate of a stream's client is checked for revocation.
	revocationCheckInterval = 10 * time.Second
)

// A streamAuthorizer lets nodes of the cluster open endpoint streams, and ends those whose certificate
// expires or is revoked meanwhile. Safe for concurrent use.
type streamAuthorizer struct {
	verifier identity.Verifier
	ledger   *enrol.Ledger

	mu   sync.Mutex
	open map[identity.Identity]int // guarded by mu
}

func newStreamAuthorizer(v identity.Verifier, l *enrol.Ledger) *streamAuthorizer {
	return &streamAuthorizer{verifier: v, ledger: l, open: make(map[identity.Identity]int)}
}

// newLedger returns this control-plane node's on-disk record of revoked and renewed worker certificates. It lies beside
// the tokens, where muster token finds it.
func newLedger(c config.Config) *enrol.Ledger {
	dir := c.StateDir
	if c.Discovery != nil && c.Discovery.Tokens != "" {
		dir = filepath.Dir(c.Discovery.Tokens)
	}
	return &enrol.Ledger{Path: filepath.Join(dir, enrol.LedgerFile)}
}

// watchLedger reports in the status if the file of revoked certificates cannot be read, until ctx ends: revoked workers
// may be served meanwhile, and no worker's certificate is renewed here.
func (n *Node) watchLedger(ctx context.Context) error {
	for range timing.NowAndTicks(ctx, revocationCheckInterval) {
		_, err := n.ledger.Revocations()
		n.conditions.set("worker revocation and renewal on this node", err)
	}

	return nil
}

// authorize calls serve for an authorized request, with a context that ends when the client's certificate expires or is
// revoked.
func (g *streamAuthorizer) authorize(w http.ResponseWriter, r *http.Request, serve func(context.Context, identity.Identity)) {
	id, err := enrol.RequireIdentity(r, g.verifier)
	if err == nil {
		err = g.ledger.Check(id, r.TLS.PeerCertificates[0])
	}
	if err != nil {
		status := http.StatusForbidden
		if errors.Is(err, enrol.ErrUnauthenticated) {
			status = http.StatusUnauthorized
		}
		http.Error(w, err.Error(), status)
		return
	}
	if !g.tryAcquireStreamSlot(id) {
		w.Header().Set("Retry-After", "1")
		http.Error(w, fmt.Sprintf("%s already has %d open streams", id, maxStreams), http.StatusTooManyRequests)
		return
	}
	defer g.releaseStreamSlot(id)
	cert := r.TLS.PeerCertificates[0]
	ctx, stop := context.WithDeadline(r.Context(), cert.NotAfter)
	defer stop()
	var watching sync.WaitGroup
	watching.Go(func() {
		tick := time.NewTicker(revocationCheckInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if g.ledger.Check(id, cert) != nil {
				stop()
			}
		}
	})
	serve(ctx, id)
	stop()
	watching.Wait()
}

func (g *streamAuthorizer) tryAcquireStreamSlot(id identity.Identity) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open[id] >= maxStreams {
		return false
	}
	g.open[id]++
	return true
}

func (g *streamAuthorizer) releaseStreamSlot(id identity.Identity) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open[id]--; g.open[id] == 0 {
		delete(g.open, id)
	}
}
