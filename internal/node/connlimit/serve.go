package connlimit

import (
	"context"
	"crypto/tls"
	"errors"
	"log"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/node/identity"
)

// Serve serves plain HTTP until ctx ends. All clients count as unauthenticated.
func Serve(ctx context.Context, ln net.Listener, handler http.Handler) error {
	return serve(ctx, &http.Server{Handler: handler, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}, &limitListener{Listener: ln})
}

// ServeTLS serves HTTPS until ctx ends. A client with a certificate that config verifies is counted as that node.
func ServeTLS(ctx context.Context, ln net.Listener, handler http.Handler, config *tls.Config, to *slog.Logger) error {
	srv, bounded := tlsServer(ln, handler, config, to)
	return serve(ctx, srv, bounded)
}

// serve runs an HTTP server until ctx ends, with limits that every listener of
// a node shares.
func serve(ctx context.Context, srv *http.Server, ln net.Listener) error {
	srv.ReadHeaderTimeout = 5 * time.Second
	srv.IdleTimeout = time.Minute
	srv.MaxHeaderBytes = 16 << 10
	srv.BaseContext = func(net.Listener) context.Context { return ctx }
	stop := context.AfterFunc(ctx, func() {
		// Handlers see ctx end by themselves; connections still active after this are closed, since the node has two
		// seconds to stop in all.
		grace, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		defer cancel()
		if srv.Shutdown(grace) != nil {
			srv.Close()
		}
	})
	defer stop()
	var err error
	if srv.TLSConfig != nil {
		err = srv.ServeTLS(ln, "", "")
	} else {
		err = srv.Serve(ln)
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// tlsServer returns a server that distinguishes nodes from unauthenticated clients, and its listener.
func tlsServer(ln net.Listener, handler http.Handler, config *tls.Config, to *slog.Logger) (*http.Server, net.Listener) {
	config = config.Clone()
	// One request at a time on a connection, which is what nodes need.
	config.NextProtos = []string{"http/1.1"}
	srv := &http.Server{
		Handler:      handler,
		TLSConfig:    config,
		ConnState:    trackAuthentication,
		TLSNextProto: make(map[string]func(*http.Server, *tls.Conn, http.Handler)), // no HTTP/2
		ErrorLog:     log.New(&rateLimitedLog{log: to}, "", 0),
	}
	return srv, &limitListener{Listener: ln, byNode: make(map[identity.Identity][]*limitedConn)}
}

// errorLogInterval is the minimum time between two log lines about failed connections.
const errorLogInterval = time.Minute

// rateLimitedLog logs an HTTP server's connection errors, which any client can cause at will: the first, and then one a
// minute with the number suppressed.
type rateLimitedLog struct {
	log *slog.Logger

	mu         sync.Mutex
	last       time.Time // guarded by mu
	suppressed int       // guarded by mu
}

// Write logs a line of an HTTP server's error log, at most once per errorLogInterval, and counts those that it drops.
func (s *rateLimitedLog) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); now.Sub(s.last) >= errorLogInterval {
		s.log.Info("connections failed before sending a request", "last", string(line[:max(0, len(line)-1)]), "suppressed", s.suppressed)
		s.last, s.suppressed = now, 0
		return len(line), nil
	}
	s.suppressed++
	return len(line), nil
}
