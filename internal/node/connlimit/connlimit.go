// Package connlimit serves HTTP on a node's ports, which any client may reach. Connections are limited before any work
// is done for them, per source, per node and in total, so that unauthenticated clients can neither exhaust the daemon
// nor lock a node out.
//
// It does not authorize requests; the handlers do.
package connlimit

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/node/identity"
)

// The limits on unauthenticated connections to the worker-facing API and the status endpoint, which take 32 KiB each.
// One address may be a load balancer with a whole cluster behind it.
const (
	maxAnonymousPerSource = 128
	maxAnonymous          = 512
)

// connsPerNode is the limit for one authenticated node: streams, checks and a renewal.
const connsPerNode = 16

// limitListener limits the connections of clients that have not presented a certificate of the cluster, before any work
// is done for them. Over the limit, the oldest is closed: a node authenticates within moments, so an old
// unauthenticated connection is unlikely to be a node's.
type limitListener struct {
	net.Listener

	mu        sync.Mutex
	anonymous []*limitedConn                       // oldest first; guarded by mu
	byNode    map[identity.Identity][]*limitedConn // authenticated connections, oldest first; guarded by mu
}

// A limitedConn is a connection that a limitListener counts.
type limitedConn struct {
	net.Conn
	listener *limitListener
	source   netip.Prefix
	node     identity.Identity // once authenticated; guarded by listener.mu
}

// Accept returns the next connection, and closes another one if that is needed to stay within the connection limits.
func (g *limitListener) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	remote, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
	c := &limitedConn{Conn: conn, listener: g, source: identity.SourceOf(remote.Addr())}
	if evicted := g.admit(c); evicted != nil {
		_ = evicted.Close()
	}
	return c, nil
}

// admit adds c and returns the connection to close to make room for it, or nil.
func (g *limitListener) admit(c *limitedConn) *limitedConn {
	g.mu.Lock()
	defer g.mu.Unlock()
	same := func(o *limitedConn) bool { return o.source == c.source }
	n := 0
	for _, o := range g.anonymous {
		if same(o) {
			n++
		}
	}
	g.anonymous = append(g.anonymous, c)
	switch {
	case n >= maxAnonymousPerSource:
		return g.anonymous[slices.IndexFunc(g.anonymous, same)]
	case len(g.anonymous) > maxAnonymous:
		return g.anonymous[0]
	}
	return nil
}

// markAuthenticated counts c as a node's connection, and returns the connection of that node to close to make room for
// it, or nil.
func (g *limitListener) markAuthenticated(c *limitedConn, id identity.Identity) *limitedConn {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.anonymous, c)
	if i < 0 {
		return nil // authenticated already, or closed
	}
	g.anonymous = slices.Delete(g.anonymous, i, i+1)
	c.node = id
	all := append(g.byNode[id], c)
	if len(all) > connsPerNode {
		g.byNode[id] = all[1:]
		return all[0]
	}
	g.byNode[id] = all
	return nil
}

// stopCounting frees the slot of c in the connection limits.
func (g *limitListener) stopCounting(c *limitedConn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	same := func(o *limitedConn) bool { return o == c }
	g.anonymous = slices.DeleteFunc(g.anonymous, same)
	if rest := slices.DeleteFunc(g.byNode[c.node], same); len(rest) > 0 {
		g.byNode[c.node] = rest
	} else {
		delete(g.byNode, c.node)
	}
}

// Close closes the connection, and stops counting it against the listener's limits.
func (c *limitedConn) Close() error {
	c.listener.stopCounting(c)
	return c.Conn.Close()
}

// trackAuthentication is an HTTP server's ConnState. From its first request on, a connection with a certificate counts
// as that node's. Not before: in the handshake a certificate precedes the proof of its key, and this node's certificate
// is public.
func trackAuthentication(conn net.Conn, state http.ConnState) {
	secure, ok := conn.(*tls.Conn)
	if !ok || state != http.StateActive {
		return
	}
	c, ok := secure.NetConn().(*limitedConn)
	chains := secure.ConnectionState().VerifiedChains
	if !ok || len(chains) == 0 {
		return
	}
	id, err := identity.FromCertificate(chains[0][0])
	if err != nil {
		return
	}
	if evicted := c.listener.markAuthenticated(c, id); evicted != nil {
		_ = evicted.Close()
	}
}
