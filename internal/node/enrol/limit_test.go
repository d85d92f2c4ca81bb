package enrol

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/identity"
)

func TestABodyThatNeverArrivesIsGivenUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		network := newPipeNet()
		n.serve(t, network.listen("cp1:1"))
		raw, err := network.Dial(t.Context(), "tcp", "cp1:1")
		if err != nil {
			t.Fatal(err)
		}
		conn := tls.Client(raw, &tls.Config{RootCAs: n.ca.Verifier().Roots, ServerName: ServerName(testCluster)})
		defer conn.Close()
		start := time.Now()
		if _, err := io.WriteString(conn, "POST "+EnrolPath+" HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{"); err != nil {
			t.Fatal(err)
		}
		response, err := io.ReadAll(conn)
		if err != nil && !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		if !bytes.Contains(response, []byte(" 408 ")) {
			t.Errorf("got %q, want status 408", response)
		}
		if got := time.Since(start); got < bodyTimeout || got > 2*bodyTimeout {
			t.Errorf("gave up after %s, want about %s", got, bodyTimeout)
		}

		synctest.Sleep(time.Second) // net/http lingers before it closes a connection with an unread body
	})
}

func TestOneSourceCannotStarveAnother(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		server, err := NewServer(ServerConfig{CA: n.ca, Tokens: n.tokens, Rate: 1, Burst: 3})
		if err != nil {
			t.Fatal(err)
		}
		send := func(from string) int {
			r := httptest.NewRequest("POST", EnrolPath, strings.NewReader("x"))
			r.RemoteAddr = from
			w := httptest.NewRecorder()
			server.ServeHTTP(w, r)
			return w.Code
		}
		for i := range 3 {
			if got := send("10.0.0.1:1"); got != 400 {
				t.Fatalf("request %d: got %d, want it heard", i+1, got)
			}
		}
		if got := send("10.0.0.1:2"); got != http.StatusTooManyRequests {
			t.Errorf("beyond the burst: got %d, want 429", got)
		}
		if got := send("10.0.0.2:1"); got != 400 {
			t.Errorf("another source: got %d, want it heard", got)
		}
		time.Sleep(time.Second)
		if got := send("10.0.0.1:3"); got != 400 {
			t.Errorf("a second later: got %d, want it heard", got)
		}
	})
}

func TestTheLimiterCountsAHostOnceAndStaysBounded(t *testing.T) {
	now := time.Now()
	l := newPerSourceRateLimiter[netip.Prefix](1, 1)
	if !l.allow(identity.SourceOf(netip.MustParseAddr("2001:db8::1")), now) || l.allow(identity.SourceOf(netip.MustParseAddr("2001:db8::2")), now) {
		t.Error("two addresses of one /64 are two sources")
	}
	if !l.allow(identity.SourceOf(netip.MustParseAddr("10.0.0.1")), now) || l.allow(identity.SourceOf(netip.MustParseAddr("::ffff:10.0.0.1")), now) {
		t.Error("an IPv4 address and its form in IPv6 are two sources")
	}
	addr := netip.MustParseAddr("11.0.0.0")
	for range 2 * maxSources {
		addr = addr.Next()
		l.allow(identity.SourceOf(addr), now)
	}
	if got := len(l.sources); got > maxSources {
		t.Errorf("%d sources, want at most %d", got, maxSources)
	}
	if l.allow(identity.SourceOf(addr.Next()), now) {
		t.Error("a newcomer passes during the flood although all newcomers share one bucket")
	}
	later := now.Add(2 * time.Second)
	if !l.allow(identity.SourceOf(addr.Next()), later) || len(l.sources) != 1 {
		t.Errorf("%d sources after the flood, want 1", len(l.sources))
	}
}

// Workers behind one address, a load balancer's, share it with every unauthenticated client there.
func TestAuthenticatedClientsHaveTheirOwnRateLimit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		server, err := NewServer(ServerConfig{CA: n.ca, Tokens: n.tokens, Rate: 1, Burst: 1})
		if err != nil {
			t.Fatal(err)
		}
		send := func(body string, who *tls.ConnectionState) int {
			r := httptest.NewRequest("POST", EnrolPath, strings.NewReader(body))
			r.RemoteAddr, r.TLS = "10.0.0.1:1", who
			w := httptest.NewRecorder()
			server.ServeHTTP(w, r)
			return w.Code
		}
		unknownToken := `{"apiVersion": "` + APIVersion + `", "token": "aaaaaa.` + strings.Repeat("a", 32) + `"}`
		send(unknownToken, nil)
		if got := send(unknownToken, nil); got != http.StatusTooManyRequests {
			t.Fatalf("an unauthenticated client's second request: %d", got)
		}
		for range 3 {
			if got := send(strings.Replace(unknownToken, "aaaaaa."+strings.Repeat("a", 32), n.token(t, "").Text(), 1), nil); got != http.StatusBadRequest { // it has no CSR
				t.Errorf("who has a token: %d, want it heard", got)
			}
		}
		leaf := certFor(t, n.ca, worker("n1"), IssueOptions{}).Leaf
		state := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: [][]*x509.Certificate{{leaf}}}
		if got := send(unknownToken, state); got == http.StatusTooManyRequests {
			t.Error("who has a certificate is not heard")
		}
		heard := 0
		for range 10 * authenticatedBurst {
			if send(unknownToken, state) != http.StatusTooManyRequests {
				heard++
			}
		}
		if heard > authenticatedBurst {
			t.Errorf("one node is heard %d times at once", heard)
		}
	})
}

func TestAWrongGuessCostsTheSameWhateverTheStoreHas(t *testing.T) {
	store := &TokenStore{Path: filepath.Join(t.TempDir(), "tokens.json")}
	f := storeFile{Version: 1}
	for i := range maxTokens - 1 {
		f.Tokens = append(f.Tokens, storedToken{ID: fmt.Sprintf("a%05d", i), Expires: time.Now().Add(time.Hour), SecretHash: strings.Repeat("b", 64)})
	}
	data, err := json.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}
	writeTestFile(t, store.Path, string(data), 0o600)
	guess := func() {
		if err := store.Redeem("aaaaaa."+strings.Repeat("a", 32), "n1", [32]byte{}, time.Now()); !errors.Is(err, ErrTokenUnknown) {
			t.Fatal(err)
		}
	}
	guess()
	if got := testing.AllocsPerRun(10, guess); got > 100 {
		t.Errorf("a guess allocates %v times; the whole store is read for it", got)
	}
	token, err := store.Create(time.Hour, "", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Redeem(token.Text(), "n1", [32]byte{}, time.Now()); err != nil {
		t.Errorf("a token that was made since: %v", err)
	}
}

func TestUnauthenticatedClientsNeitherFillTheLogNorKeepNodesOutOfIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		var logs logBuffer
		server, err := NewServer(ServerConfig{CA: n.ca, Tokens: n.tokens, Burst: 1000, Log: logs.logger()})
		if err != nil {
			t.Fatal(err)
		}
		send := func(payload string) {
			server.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", EnrolPath, strings.NewReader(payload)))
		}
		for range 500 {
			send("{}")
		}
		token := n.token(t, "n1")
		send(body(t, request{APIVersion: APIVersion, Token: token.Text(), CSR: csrFor(t, mustKey(t), worker("n2").String())}))
		if got := logs.String(); strings.Count(got, "certificate refused") != refusalLogBurst+1 || !strings.Contains(got, token.ID) {
			t.Errorf("want %d unauthenticated clients and the token %s in the log:\n%s", refusalLogBurst, token.ID, got)
		}
	})
}
