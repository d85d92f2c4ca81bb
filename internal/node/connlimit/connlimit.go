// Package connlimit serves HTTP on a node's ports, which anybody may reach. Connections are counted before anything is done
// for them, by source, by node and in all, so that strangers can neither use up the daemon nor keep a node out.
//
// It does not decide who may ask for what: that is the handlers' business.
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

// What strangers may hold open at the worker-facing API and at the status, in connections:
// 32 KiB each. One address may be that of a load balancer with a whole cluster behind it.
const (
	guestsPerSource = 128
	guestsAtAll     = 512
)

// connsPerNode is the same for one node of the cluster: streams, checks and a renewal.
const connsPerNode = 16

// guests is a listener that bounds the connections of whoever has not shown a certificate
// of the cluster. It counts them before anything is done for them. Where there are too
// many, the oldest goes: a node is through within moments, and who is still there after
// many others have come has nothing to show.
type guests struct {
	net.Listener

	mu    sync.Mutex
	here  []*guest                       // oldest first; guarded by mu
	known map[identity.Identity][]*guest // the same, of those that have shown one
}

// A guest is a connection of a stranger.
type guest struct {
	net.Conn
	of     *guests
	source netip.Prefix
	node   identity.Identity // once it is known; guarded by of.mu
}

// Accept implements net.Listener.
func (g *guests) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &guest{Conn: conn, of: g, source: sourceOf(conn.RemoteAddr())}
	if leaves := g.enter(c); leaves != nil {
		_ = leaves.Close()
	}
	return c, nil
}

// enter adds c and returns who has to go for it, nil for nobody.
func (g *guests) enter(c *guest) *guest {
	g.mu.Lock()
	defer g.mu.Unlock()
	same := func(o *guest) bool { return o.source == c.source }
	n := 0
	for _, o := range g.here {
		if same(o) {
			n++
		}
	}
	g.here = append(g.here, c)
	switch {
	case n >= guestsPerSource:
		return g.here[slices.IndexFunc(g.here, same)]
	case len(g.here) > guestsAtAll:
		return g.here[0]
	}
	return nil
}

// know counts c as a node's instead of a stranger's, and returns which of the node's
// connections has to go for it, nil for none.
func (g *guests) know(c *guest, id identity.Identity) *guest {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.here, c)
	if i < 0 {
		return nil // known already, or closed
	}
	g.here = slices.Delete(g.here, i, i+1)
	c.node = id
	all := append(g.known[id], c)
	if len(all) > connsPerNode {
		g.known[id] = all[1:]
		return all[0]
	}
	g.known[id] = all
	return nil
}

// leave stops counting c.
func (g *guests) leave(c *guest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	same := func(o *guest) bool { return o == c }
	g.here = slices.DeleteFunc(g.here, same)
	if rest := slices.DeleteFunc(g.known[c.node], same); len(rest) > 0 {
		g.known[c.node] = rest
	} else {
		delete(g.known, c.node)
	}
}

// Close implements net.Conn.
func (c *guest) Close() error {
	c.of.leave(c)
	return c.Conn.Close()
}

// sourceOf returns what counts as one source: an IPv4 address, or an IPv6 /64, all of
// which one host may have.
func sourceOf(addr net.Addr) netip.Prefix {
	at, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return netip.Prefix{}
	}
	ip := at.Addr().Unmap().WithZone("")
	bits := ip.BitLen()
	if ip.Is6() {
		bits = 64
	}
	p, err := ip.Prefix(bits)
	if err != nil {
		return netip.Prefix{}
	}
	return p
}

// recognize is an HTTP server's ConnState. From its first request on, a guest with a
// certificate counts as that node's. Not before: in the handshake a certificate comes
// ahead of the proof of its key, and that of this node is public.
func recognize(conn net.Conn, state http.ConnState) {
	secure, ok := conn.(*tls.Conn)
	if !ok || state != http.StateActive {
		return
	}
	c, ok := secure.NetConn().(*guest)
	chains := secure.ConnectionState().VerifiedChains
	if !ok || len(chains) == 0 {
		return
	}
	id, err := identity.FromCertificate(chains[0][0])
	if err != nil {
		return
	}
	if leaves := c.of.know(c, id); leaves != nil {
		_ = leaves.Close()
	}
}
