package node

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

// asker returns a request of a worker whose certificate is good for life.
func asker(t *testing.T, ca *enrol.CA, name string, life time.Duration) *http.Request {
	t.Helper()
	public, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := ca.Issue(public, identity.Identity{Cluster: "home.example", Role: identity.Worker, Node: name}, enrol.IssueOptions{Lifetime: life})
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, discovery.StreamPath, nil)
	r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}, VerifiedChains: [][]*x509.Certificate{{cert, ca.Certificate}}}
	return r
}

func TestAStreamEndsWithTheRightToReadIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := enrol.NewCA("home.example", time.Now(), 0)
		if err != nil {
			t.Fatal(err)
		}
		ledger := &enrol.Ledger{Path: filepath.Join(t.TempDir(), enrol.LedgerFile)}
		g := newStreamAuthorizer(ca.Verifier(), ledger)
		lasts := func(r *http.Request) (lasted time.Duration, status int) {
			began, w := time.Now(), httptest.NewRecorder()
			g.authorize(w, r, func(ctx context.Context, _ identity.Identity) { <-ctx.Done() })
			return time.Since(began), w.Code
		}
		if got, _ := lasts(asker(t, ca, "w1", time.Minute)); got > time.Minute || got < 58*time.Second {
			t.Errorf("a stream lasted %v with a certificate of one minute", got)
		}
		revoked := asker(t, ca, "w1", time.Hour)
		go func() {
			time.Sleep(time.Minute)
			if err := ledger.Revoke(enrol.Revocation{Node: "w1", Until: time.Now()}); err != nil {
				t.Error(err)
			}
		}()
		if got, _ := lasts(revoked); got > time.Minute+revocationCheckInterval {
			t.Errorf("a stream lasted %v, and its certificate was revoked after one minute", got)
		}
		if got, status := lasts(revoked); got > 0 || status != http.StatusForbidden {
			t.Errorf("a revoked certificate opened a stream for %v, status %d", got, status)
		}
	})
}

func TestAnUnreadableLedgerIsReportedUntilItIsFixed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{ledger: newLedger(config.Config{StateDir: t.TempDir()}), conditions: newComponentErrorTracker(slog.New(slog.DiscardHandler))}
		go n.watchLedger(t.Context())
		for _, tt := range []struct{ content, want string }{
			{`{"version": 1, "refu`, "remove the file"},
			{`{"version": 1}`, ""},
		} {
			if err := os.WriteFile(n.ledger.Path, []byte(tt.content), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(revocationCheckInterval + time.Second)
			if got := strings.Join(n.conditions.list(), "\n"); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("with %s: conditions %q, want %q", tt.content, got, tt.want)
			}
		}
	})
}

func TestOneNodeHasAFewStreamsAndNobodyElseLacksOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := enrol.NewCA("home.example", time.Now(), 0)
		if err != nil {
			t.Fatal(err)
		}
		g := newStreamAuthorizer(ca.Verifier(), &enrol.Ledger{})
		var running sync.WaitGroup
		var mu sync.Mutex
		statuses := make(map[int]int)
		end := make(chan struct{})
		open := func(r *http.Request) {
			running.Go(func() {
				w := httptest.NewRecorder()
				g.authorize(w, r, func(context.Context, identity.Identity) { <-end })
				mu.Lock()
				defer mu.Unlock()
				statuses[w.Code]++
			})
		}
		greedy := asker(t, ca, "w1", time.Hour)
		for range 100 {
			open(greedy)
		}
		synctest.Wait()
		open(asker(t, ca, "w2", time.Hour))
		synctest.Wait()
		close(end)
		running.Wait()
		if statuses[http.StatusOK] != maxStreams+1 || statuses[http.StatusTooManyRequests] != 100-maxStreams {
			t.Errorf("got %v, want %d streams of one node and the other's", statuses, maxStreams)
		}
		if len(g.open) != 0 {
			t.Errorf("%v are counted for ever", g.open)
		}
	})
}
