package weave

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/gossip/weave/mesh"
	"github.com/muster-dev/muster/internal/gossip/weave/wire"
	"github.com/muster-dev/muster/internal/node/notify"
)

const (
	handshakeTimeout  = 10 * time.Second
	heartbeatInterval = 30 * time.Second
	idleTimeout       = 60 * time.Second // without any frame
	writeTimeout      = 60 * time.Second // for one frame
	lingerTimeout     = time.Second      // for the other end to receive the last frames
)

var heartbeat = []byte{byte(wire.Heartbeat)}

// link is a connection after the handshake.
type link struct {
	id      mesh.LinkID
	conn    net.Conn
	session *wire.Session
	remote  wire.Features
	ready   chan struct{} // signals that the mesh has frames for it
	done    chan struct{} // closed when the connection has ended

	writing bool  // a frame is being sent; guarded by Node.mu
	cause   error // why the mesh closed it; guarded by Node.mu
}

// serve performs the handshake and keeps the connection up, as part of the mesh, until it breaks or ctx ends, and
// closes conn. target is the address dialled, or zero for an accepted connection. It returns an error only if the
// connection did not become part of the mesh.
func (n *Node) serve(ctx context.Context, conn net.Conn, target netip.AddrPort) error {
	defer conn.Close()
	l := &link{conn: conn, ready: make(chan struct{}, 1), done: make(chan struct{})}
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(closed)
		l.closeGracefully()
	})
	err := n.runLink(ctx, l, target)
	close(l.done)
	if !stop() {
		<-closed
	}
	return err
}

// runLink handshakes, then exchanges frames until the connection ends. It fails only if l never joined the mesh.
func (n *Node) runLink(ctx context.Context, l *link, target netip.AddrPort) error {
	hello, err := n.handshake(l, target)
	if err != nil {
		return err
	}
	if err := n.register(l, hello); err != nil {
		return err
	}
	wrote := make(chan error, 1)
	readEnded := make(chan struct{})
	go func() { wrote <- n.writeLoop(ctx, l, readEnded) }()
	readErr := n.readLoop(l)
	close(readEnded)
	l.conn.Close()
	n.unregister(l)
	writeErr := <-wrote
	n.mu.Lock()
	cause := l.cause
	n.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		cause = ctx.Err()
	case cause == nil && writeErr != nil:
		cause = writeErr
	case cause == nil:
		cause = readErr
	}
	n.log.Debug("connection: up -> down", "peer", l.remote.NickName, "reason", cause)
	return nil
}

// handshake sets up the encrypted session of l. target is the address dialed, or zero for an accepted connection.
func (n *Node) handshake(l *link, target netip.AddrPort) (mesh.HandshakeResult, error) {
	if err := l.conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return mesh.HandshakeResult{}, err
	}
	hello := mesh.HandshakeResult{ConnID: randomUint64(), Outbound: target.IsValid(), Target: target, Addr: target.String()}
	if !hello.Outbound {
		hello.Addr = toAddrPort(l.conn.RemoteAddr()).String()
	}
	n.mu.Lock()
	own := n.mesh.Features(hello.ConnID)
	n.mu.Unlock()
	var err error
	l.session, l.remote, err = newSession(l.conn, hello.Outbound, n.cfg.Secret, own)
	hello.Remote = l.remote
	if err != nil {
		return hello, err
	}
	return hello, l.conn.SetDeadline(time.Time{})
}

// newSession performs the handshake on a connection that has a deadline.
func newSession(conn net.Conn, dialer bool, secret []byte, own wire.Features) (*wire.Session, wire.Features, error) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return nil, wire.Features{}, fmt.Errorf("generate a session key: %w", err)
	}
	session, err := wire.Handshake(conn, dialer, secret, key)
	if err != nil {
		return nil, wire.Features{}, err
	}
	remote, err := session.ExchangeFeatures(own)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		// It may have closed before we could see that its frame does not decrypt.
		err = fmt.Errorf("%w; the peer closed the connection, as it does when secrets differ", err)
	}
	return session, remote, err
}

// register adds l to the mesh.
func (n *Node) register(l *link, hello mesh.HandshakeResult) error {
	var err error
	var first bool
	n.withMesh(func(now time.Time) {
		if l.id, err = n.mesh.Register(now, hello); err != nil {
			return
		}
		first = len(n.links) == 0
		n.links[l.id] = l
		notify.Send(l.ready)
	})
	if err != nil {
		return err
	}
	if first {
		n.log.Info("mesh: alone -> connected", "peer", l.remote.NickName, "addr", hello.Addr)
	}
	n.log.Debug("connection: down -> up", "peer", l.remote.NickName, "addr", hello.Addr, "dialed", hello.Outbound)
	return nil
}

// unregister removes a connection that has ended from the mesh.
func (n *Node) unregister(l *link) {
	var last bool
	n.withMesh(func(now time.Time) {
		n.mesh.Close(now, l.id)
		delete(n.links, l.id)
		last = len(n.links) == 0
	})
	if last {
		notify.Send(n.lastLinkLost)
		n.log.Info("mesh: connected -> alone", "last peer", l.remote.NickName)
	}
}

func (n *Node) readLoop(l *link) error {
	for {
		if err := l.conn.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
			return err
		}
		frame, err := l.session.Read()
		if err != nil {
			return err
		}
		if len(frame) <= 1 {
			continue // a tag at most: a heartbeat
		}
		p, err := mesh.Parse(frame)
		if err == nil {
			n.withMesh(func(now time.Time) { err = n.mesh.Receive(now, l.id, p) })
		}
		if err != nil {
			n.log.Warn("disconnecting a peer that sent invalid data", "peer", l.remote.NickName, "addr", l.conn.RemoteAddr().String(), "error", err)
			return err
		}
	}
}

func (n *Node) writeLoop(ctx context.Context, l *link, readEnded <-chan struct{}) error {
	beat := time.NewTimer(n.untilHeartbeat())
	defer beat.Stop()
	for {
		for frame := n.nextFrame(l); frame != nil; frame = n.nextFrame(l) {
			if err := n.sendFrame(l, frame); err != nil {
				return err
			}
		}
		select {
		case <-l.ready:
		case <-beat.C:
			beat.Reset(n.untilHeartbeat())
			if err := n.sendFrame(l, heartbeat); err != nil {
				return err
			}
		case <-readEnded:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// untilHeartbeat returns the time until the next heartbeat. All connections share it, so that it wakes the process once.
func (n *Node) untilHeartbeat() time.Duration {
	return heartbeatInterval - time.Since(n.created)%heartbeatInterval
}

// nextFrame returns the next frame for l and notes whether one is on its way.
func (n *Node) nextFrame(l *link) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	frame := n.mesh.NextFrame(time.Now(), l.id)
	l.writing = frame != nil
	n.flushed.WakeIf(n.isFlushed)
	return frame
}

// sendFrame writes one frame. A peer that does not take it in time is dropped.
func (n *Node) sendFrame(l *link, frame []byte) error {
	if err := l.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	if _, err := l.session.Write(frame); err != nil {
		l.conn.Close() // the reader ends the link
		return err
	}
	return nil
}

// closeGracefully closes a connection so that what was sent arrives: closing it at once with unread data would reset
// it, and could lose frames in flight.
func (l *link) closeGracefully() {
	defer l.conn.Close()
	writeCloser, ok := l.conn.(interface{ CloseWrite() error })
	if !ok || writeCloser.CloseWrite() != nil {
		return
	}
	timer := time.NewTimer(lingerTimeout)
	defer timer.Stop()
	select {
	case <-l.done:
	case <-timer.C:
	}
}
