package enrol

import (
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// revocationsOf serves a node's revocations on loopback, and returns them with the address.
func revocationsOf(t *testing.T, n *testNode) (*Revocations, string) {
	t.Helper()
	r := &Revocations{Ledger: &Ledger{Path: filepath.Join(t.TempDir(), LedgerFile)}, Tokens: n.tokens, Verifier: n.ca.Verifier(), Log: slog.New(slog.DiscardHandler)}
	cfg, err := ServerTLS(n.creds)
	if err != nil {
		t.Fatal(err)
	}
	l := loopback(t)
	serveHTTP(t, l, &http.Server{Handler: r, TLSConfig: cfg})
	return r, l.Addr().String()
}

func clientOf(c *Credentials) *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: c.TLSClientConfig(ServerName(testCluster)), DisableKeepAlives: true}}
}

func revoke(t *testing.T, r *Revocations, node string, until time.Time) {
	t.Helper()
	if err := r.Ledger.Revoke(Revocation{Node: node, Until: until}); err != nil {
		t.Fatal(err)
	}
}

func revokedAt(t *testing.T, r *Revocations) (nodes []string) {
	t.Helper()
	all, err := r.Ledger.Revocations()
	if err != nil {
		t.Fatal(err)
	}
	for _, refusal := range all {
		nodes = append(nodes, refusal.Node)
	}
	slices.Sort(nodes)
	return nodes
}

func TestRevocationsTravelBothWaysButNotFromTheFuture(t *testing.T) {
	nodes := newCluster(t, "cp-1", "cp-2")
	first, _ := revocationsOf(t, nodes[0])
	second, addr := revocationsOf(t, nodes[1])
	revoke(t, first, "a", time.Now())
	revoke(t, second, "b", time.Now())
	revoke(t, second, "future", time.Now().Add(time.Hour))
	for range 2 {
		if err := first.Exchange(t.Context(), clientOf(nodes[0].creds), addr); err != nil {
			t.Fatal(err)
		}
	}
	if a, b := revokedAt(t, first), revokedAt(t, second); !slices.Equal(a, []string{"a", "b"}) || !slices.Equal(b, []string{"a", "b", "future"}) {
		t.Errorf("the client has %q and the server %q", a, b)
	}
}

func TestALearnedRevocationEndsEarlierTokensOnly(t *testing.T) {
	nodes := newCluster(t, "cp-1", "cp-2")
	first, _ := revocationsOf(t, nodes[0])
	_, addr := revocationsOf(t, nodes[1])
	tokens, earlier := nodes[1].tokens, time.Now().Add(-2*time.Minute)
	if _, err := tokens.Create(time.Hour, "a", earlier); err != nil {
		t.Fatal(err)
	}
	used := nodes[1].token(t, "")
	if err := tokens.Redeem(used.Text(), "a", [32]byte{}, earlier); err != nil {
		t.Fatal(err)
	}
	want := []string{nodes[1].token(t, "a").ID, nodes[1].token(t, "").ID}
	revoke(t, first, "a", earlier.Add(time.Minute))
	if err := first.Exchange(t.Context(), clientOf(nodes[0].creds), addr); err != nil {
		t.Fatal(err)
	}
	if left, err := tokens.List(); err != nil || len(left) != 2 || left[0].ID != want[0] || left[1].ID != want[1] {
		t.Errorf("left: %+v, %v; want %q", left, err, want)
	}
}

func TestAWorkerCannotExchangeRevocations(t *testing.T) {
	n := newCluster(t, "cp-1")[0]
	server, addr := revocationsOf(t, n)
	client, _ := revocationsOf(t, n)
	revoke(t, server, "a", time.Now())
	revoke(t, client, "b", time.Now())
	err := client.Exchange(t.Context(), clientOf(newWorkerCredentials(t, n.ca, IssueOptions{})), addr)
	if got := slices.Concat(revokedAt(t, server), revokedAt(t, client)); err == nil || !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got %v, and revocations %q", err, got)
	}
}
