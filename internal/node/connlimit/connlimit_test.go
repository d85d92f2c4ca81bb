package connlimit

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

func listenLocal(t *testing.T) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln
}

func controlPlaneTLS(t *testing.T) (server, client *tls.Config) {
	t.Helper()
	dir := t.TempDir()
	if _, err := enrol.InitControlPlane(dir, "home.example", []enrol.ControlPlaneNode{{Name: "cp-1", Addr: netip.MustParseAddr("127.0.0.1")}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	creds, err := enrol.LoadCredentials(filepath.Join(dir, "nodes/cp-1"), identity.Identity{Cluster: "home.example", Role: identity.ControlPlane, Node: "cp-1"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	config, err := enrol.ServerTLS(creds)
	if err != nil {
		t.Fatal(err)
	}
	return config, creds.TLSClientConfig(enrol.ServerName("home.example"))
}

// Many connections that show nothing, and one node that comes after them.
func TestUnauthenticatedClientsAreLimitedAndANodeGetsThrough(t *testing.T) {
	config, asNode := controlPlaneTLS(t)
	var logged bytes.Buffer
	ln := listenLocal(t)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, len(r.TLS.PeerCertificates)) })
	srv, bounded := tlsServer(ln, handler, config, slog.New(slog.NewJSONHandler(&logged, nil)))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- serve(ctx, srv, bounded) }()

	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: asNode}}
	ask := func() string {
		t.Helper()
		resp, err := client.Get("https://" + ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	ask() // its connection stays open, and older than all others
	g := bounded.(*limitListener)
	var anonymous []net.Conn
	for i := range 2 * maxAnonymousPerSource {
		conn, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatalf("unauthenticated client %d: %v", i, err)
		}
		if i%8 == 0 {
			fmt.Fprint(conn, "hello\r\n\r\n") // no TLS
		}
		anonymous = append(anonymous, conn)
	}
	if got := ask(); got != "1" {
		t.Errorf("a node that was there before is answered %q", got)
	}
	client.CloseIdleConnections()
	if got := ask(); got != "1" {
		t.Errorf("a node that comes after them is answered %q", got)
	}
	// All unauthenticated clients were accepted before it.
	g.mu.Lock()
	if len(g.anonymous) == 0 || len(g.anonymous) > maxAnonymousPerSource {
		t.Errorf("%d unauthenticated clients of one address have a connection, want 1 to %d", len(g.anonymous), maxAnonymousPerSource)
	}
	g.mu.Unlock()
	for _, c := range anonymous {
		c.Close()
	}
	client.CloseIdleConnections()
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if n := strings.Count(logged.String(), "\n"); n > 1 || n == 1 && !strings.HasPrefix(logged.String(), "{") {
		t.Errorf("%d lines about unauthenticated clients, want one of JSON at most:\n%.500s", n, logged.String())
	}
}

func TestOldestStatusConnectionIsEvicted(t *testing.T) {
	ln := listenLocal(t)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- Serve(ctx, ln, http.NotFoundHandler()) }()
	defer func() { stop(); <-done }()
	oldestGoes(t, maxAnonymousPerSource, func() (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) })
}

func TestConnectionsPerCertificateAreLimited(t *testing.T) {
	config, asNode := controlPlaneTLS(t)
	srv, ln := tlsServer(listenLocal(t), http.NotFoundHandler(), config, slog.New(slog.DiscardHandler))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- serve(ctx, srv, ln) }()
	defer func() { stop(); <-done }()
	oldestGoes(t, connsPerNode, func() (net.Conn, error) { return tls.Dial("tcp", ln.Addr().String(), asNode) })
}

// oldestGoes makes a request on one connection more than a limit allows, and sees the first closed.
func oldestGoes(t *testing.T, limit int, dial func() (net.Conn, error)) {
	t.Helper()
	var conns []net.Conn
	for i := range limit + 1 {
		conn, err := dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(45 * time.Second)) // less than an idle connection is kept
		fmt.Fprint(conn, "GET /livez HTTP/1.1\r\nHost: node\r\n\r\n")
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		conns = append(conns, conn)
	}
	if _, err := io.Copy(io.Discard, conns[0]); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the oldest connection stays: %v", err)
	}
}
