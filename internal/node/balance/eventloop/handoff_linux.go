package eventloop

import (
	"context"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance/stream"
)

// This file hands clients off from a loop to its handler, with the work begun for them.

// handOffFailure hands the client off to a search that begins with the failure of this server.
func (p *pair) handOffFailure(why error) {
	p.dropServer()
	p.handOffSearch(p.opening, &Dial{Finish: func(context.Context, time.Time) (net.Conn, error) { return nil, why }})
}

// handOffSlowDial hands the client off to a search that goes on waiting for this server.
func (p *pair) handOffSlowDial() {
	p.handOffSearch(p.opening, &Dial{HelloSent: p.helloSent, Finish: func(ctx context.Context, deadline time.Time) (net.Conn, error) {
		return p.loop.Kernel.Connected(ctx, deadline, p.serverFD, p.server.Addr())
	}})
}

// handOffAlert hands the client off to a search that begins with this server's TLS alert.
func (p *pair) handOffAlert(alert []byte) {
	p.handOffSearch(p.opening, &Dial{HelloSent: true, Alert: alert, Finish: func(context.Context, time.Time) (net.Conn, error) {
		return p.loop.Kernel.NewConn(p.serverFD, p.server.Addr()), nil
	}})
}

func (p *pair) dropServer() {
	if p.serverFD != noFD {
		p.unregister(p.serverFD)
		_ = unix.Close(p.serverFD)
		p.serverFD = noFD
	}
}

// handOffSearch has the handler search a server for the client. dial is nil unless the loop has dialled one.
func (p *pair) handOffSearch(opening stream.Opening, dial *Dial) {
	client := p.takeConn(p.clientFD, toAddrPort(p.peer))
	if dial != nil {
		if p.serverFD != noFD {
			p.detach(p.serverFD)
		}
		dial.Server, dial.Began = p.server, p.since
	}
	p.setStage(gone, p.since)
	p.loop.handler.Search(client, opening, dial)
}

// handOffRelay hands a joined pair off to the handler. unsent is what came from one side and has not been sent to the
// other.
func (p *pair) handOffRelay(from int, unsent []byte) {
	rest := Joined{Client: p.takeConn(p.clientFD, toAddrPort(p.peer)), Server: p.takeConn(p.serverFD, p.server.Addr())}
	if from == p.clientFD {
		rest.ToServer = unsent
	} else {
		rest.ToClient = unsent
	}
	p.setStage(gone, p.since)
	p.successor = p.loop.handler.Relay(p.server, p, rest)
}

// takeConn makes a watched descriptor a connection of the runtime's poller.
func (p *pair) takeConn(fd int, peer netip.AddrPort) net.Conn {
	p.detach(fd)
	return p.loop.Kernel.NewConn(fd, peer)
}

func (p *pair) detach(fd int) {
	if p.loop.pairOf(fd) != nil {
		p.loop.unwatch(fd)
		p.unregister(fd)
	}
}
