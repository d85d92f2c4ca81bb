package web

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// Serve runs the board and serves its pages on l, until ctx ends.
func (b *Board) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: b, ReadTimeout: time.Minute, WriteTimeout: time.Minute}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return b.Run(ctx) })
	g.Go(func() error { return server.Serve(l) })
	<-ctx.Done()
	server.Close()
	_ = g.Wait() // the first error is the cause
	return context.Cause(ctx)
}

// Path returns the path of the pages, which nobody can guess. A cookie would not do: browsers send it to every port of a host.
func (b *Board) Path() string { return b.path }

// IsLoopback reports whether a host is this machine, without asking a resolver.
func IsLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && addr.IsLoopback()
}

// ServeHTTP serves the read-only pages of the fleet, its clusters and the findings. It refuses a request whose Host is not a loopback host.
func (b *Board) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "frame-ancestors 'none'") // the rest is in the page, which may be a file
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "no-referrer")

	switch {
	case !IsLoopback((&url.URL{Host: r.Host}).Hostname()): // any site can make its own name resolve to loopback
		http.Error(w, "muster web accepts requests only for localhost or a loopback address", http.StatusForbidden)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "muster web is read-only; use muster reconcile to control a run", http.StatusMethodNotAllowed)
	case b.isPath(r.URL.Path + "/"): // the links of pages are relative to the final slash
		http.Redirect(w, r, (&url.URL{Path: b.path, RawQuery: r.URL.RawQuery}).String(), http.StatusTemporaryRedirect)
	case !b.isPath(r.URL.Path):
		http.Error(w, "open the whole address that muster web has printed; it changes at each start", http.StatusNotFound)
	default:
		html := b.renderRequestedPage(r.URL.Query())
		h.Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256([]byte(html))))
		h.Set("Content-Type", "text/html; charset=utf-8")
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(html))
	}
}

// isPath reports whether a path is [Board.Path], in a time that tells nothing about the secret.
func (b *Board) isPath(path string) bool {
	return subtle.ConstantTimeCompare([]byte(path), []byte(b.path)) == 1
}

// href returns the address of a cluster's page.
func (i id) href() string { return "?" + url.Values{"cluster": {i.name}, "state": {i.store}}.Encode() }

func (b *Board) renderRequestedPage(query url.Values) (html string) {
	v, wanted := b.currentView(), id{query.Get("state"), query.Get("cluster")}
	at := slices.IndexFunc(v.items, func(it item) bool { return it.id() == wanted })
	switch {
	case query.Has("finding"):
		return v.findingPage(query.Get("finding"), wanted)
	case v.audited.IsZero():
		return v.auditProgressPage()
	case !query.Has("cluster"):
		return v.fleetPage()
	case at < 0:
		return v.clusterNotFoundPage(wanted)
	}
	b.updateCluster(wanted, func(m *clusterState) { m.lastRequest = time.Now() })
	return v.clusterPage(v.items[at], b.cfg.Shell(wanted.store, wanted.name))
}
