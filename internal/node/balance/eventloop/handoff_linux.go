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

// handOffFailure passes the client to a goroutine that tries other servers, after the dial of this one failed.
func (p *pair) handOffFailure(why error) {
	p.closeServerSocket()
	p.handOffSearch(p.opening, &Dial{Finish: func(context.Context, time.Time) (net.Conn, error) { return nil, why }})
}

// handOffSlowDial passes the client to a goroutine that keeps waiting for this server while it tries others.
func (p *pair) handOffSlowDial() {
	p.handOffSearch(p.opening, &Dial{HelloSent: p.helloSent, Finish: func(ctx context.Context, deadline time.Time) (net.Conn, error) {
		return p.loop.Kernel.Connected(ctx, deadline, p.serverFD, p.server.Addr())
	}})
}

// handOffAlert passes the client to a goroutine that tries other servers, after this one sent a TLS alert.
func (p *pair) handOffAlert(alert []byte) {
	p.handOffSearch(p.opening, &Dial{HelloSent: true, Alert: alert, Finish: func(context.Context, time.Time) (net.Conn, error) {
		return p.loop.Kernel.NewConn(p.serverFD, p.server.Addr()), nil
	}})
}

func (p *pair) closeServerSocket() {
	if p.serverFD != noFD {
		p.forgetFD(p.serverFD)
		_ = unix.Close(p.serverFD)
		p.serverFD = noFD
	}
}

// handOffSearch moves the client out of the loop, to a goroutine that finds a server. dial is the loop's try, or nil.
func (p *pair) handOffSearch(opening stream.Opening, dial *Dial) {
	client := p.takeConn(p.clientFD, toAddrPort(p.peer))
	if dial != nil {
		if p.serverFD != noFD {
			p.removeFromEventLoop(p.serverFD)
		}
		dial.Server, dial.Began = p.server, p.since
	}
	p.setStage(gone, p.since)
	p.loop.handler.Search(client, opening, dial)
}

// handOffRelay moves a connected client and server out of the event loop, to goroutines that copy their data. unsent
// was read from the descriptor from and has not been sent to the other side.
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
	p.removeFromEventLoop(fd)
	return p.loop.Kernel.NewConn(fd, peer)
}

func (p *pair) removeFromEventLoop(fd int) {
	if p.loop.pairOf(fd) != nil {
		p.loop.removeFromEpoll(fd)
		p.forgetFD(fd)
	}
}
