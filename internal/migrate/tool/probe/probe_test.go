package probe

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// answering is a server that answers /readyz with one status, and what trusts it.
func answering(t *testing.T, status int) (at netip.AddrPort, roots *x509.CertPool) {
	t.Helper()
	return serving(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			t.Errorf("asked for %s", r.URL.Path)
		}
		w.WriteHeader(status)
	})
}

func serving(t *testing.T, handler http.HandlerFunc) (at netip.AddrPort, roots *x509.CertPool) {
	t.Helper()
	srv := httptest.NewTLSServer(handler)
	t.Cleanup(srv.Close)
	roots = x509.NewCertPool()
	roots.AddCert(srv.Certificate())
	return netip.MustParseAddrPort(srv.Listener.Addr().String()), roots
}

func TestWhatCountsAsAnswered(t *testing.T) {
	for name, tt := range map[string]struct {
		status int
		err    string // part of it; empty if it is answered
	}{
		"a ready server":                          {200, ""},
		"a server that requires authentication":   {401, ""},
		"a server that forbids anonymous clients": {403, ""},
		"a server that is not ready":              {500, "readyz answered 500"},
		"a balancer without a server":             {503, "readyz answered 503"},
	} {
		t.Run(name, func(t *testing.T) {
			at, roots := answering(t, tt.status)
			err := Config{ServerName: "example.com", Roots: roots, Timeout: 5 * time.Second}.Once(t.Context(), Target{Path: LoadBalancer, Addr: at})
			if (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("error %v; want %q", err, tt.err)
			}
		})
	}
}

func TestACutConnectionIsDistinguishedFromALostPath(t *testing.T) {
	for name, tt := range map[string]struct {
		cuts, status, retries int
		passable              bool
		requests              int
	}{
		"a server dies under it, and the next answers": {1, 200, 3, true, 2},
		"the last try is answered":                     {3, 200, 3, true, 4},
		"every connection is cut":                      {4, 200, 3, false, 4},
		"the next server is not ready":                 {1, 500, 3, false, 2},
		"a bad answer is not asked for again":          {0, 500, 3, false, 1},
		"nor is any without retries":                   {1, 200, 0, false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			at, roots := serving(t, func(w http.ResponseWriter, _ *http.Request) {
				if int(requests.Add(1)) <= tt.cuts {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(tt.status)
			})
			s, _ := Config{ServerName: "example.com", Roots: roots, Timeout: time.Minute, Retries: tt.retries}.probe(t.Context(), Target{Addr: at})
			if s.OK() || s.RetrySucceeded != tt.passable || int(requests.Load()) != tt.requests {
				t.Errorf("%+v after %d requests; want a failure, passable %v, after %d", s, requests.Load(), tt.passable, tt.requests)
			}
		})
	}
}

func TestTargetsAreDialled(t *testing.T) {
	at, roots := answering(t, 200)
	cfg := Config{ServerName: "api.internal.atlas.k8s.local", Roots: roots, Timeout: 5 * time.Second}
	for name, tt := range map[string]struct {
		target Target
		err    string
	}{
		"by a name that the system knows, under a server name of its own": {Target{Host: "localhost", Port: at.Port(), ServerName: "example.com"}, ""},
		"by address, under a name that the certificate lacks":             {Target{Addr: at}, "certificate is valid for"},
		"by a name that nobody knows":                                     {Target{Host: "nowhere.invalid", Port: at.Port()}, "nowhere.invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			err := cfg.Once(t.Context(), tt.target)
			if (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("error %v; want %q", err, tt.err)
			}
		})
	}
}

func TestWatchEndsWithItsContext(t *testing.T) {
	at, roots := answering(t, 200)
	ctx, cancel := context.WithCancel(t.Context())
	var mu sync.Mutex
	seen := map[Path]int{}
	err := Watch(ctx, Config{ServerName: "example.com", Roots: roots, Interval: time.Millisecond, Targets: []Target{{Path: LoadBalancer, Addr: at}, {Path: "kubeconfig", Addr: at}}}, func(s Sample) error {
		mu.Lock()
		defer mu.Unlock()
		if !s.OK() {
			t.Errorf("%s: %s", s.Path, s.Err)
		}
		if seen[s.Path]++; len(seen) == 2 && seen[LoadBalancer] > 2 && seen["kubeconfig"] > 2 {
			cancel()
		}
		return nil
	})
	if err != nil || ctx.Err() == nil {
		t.Errorf("error %v; want none, after three of each", err)
	}
}

func TestAProbeOfASilentServerCanBeInterrupted(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan error, 1)
	go func() {
		ended <- Config{ServerName: "example.com", Timeout: time.Hour}.Once(ctx, Target{Addr: netip.MustParseAddrPort(ln.Addr().String())})
	}()
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Read(make([]byte, 1)) // its hello
	interrupt()
	select {
	case err := <-ended:
		if err == nil {
			t.Error("it succeeded")
		}
	case <-time.After(time.Minute):
		t.Error("it goes on")
	}
}
