package realpeer

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"maps"
	random "math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/weave/wire"
)

const (
	// silence is how long a peer that returned within quickReturn is sent no state: 25 to 28 seconds were seen.
	silence     = 25 * time.Second
	quickReturn = 5 * time.Second
	// maxChanges is how many changes within a second a Mesh survives. Hundreds ended real ones.
	maxChanges = 100
	// A real peer sends its state every gossipEvery, gives up a connection that is idle, and dials again after redial at first.
	gossipEvery = 30 * time.Second
	idle        = time.Minute
	redial      = 2 * time.Second
	maxRedial   = 10 * time.Second // a real one's is six minutes
)

// Mesh is a peer of the weave gossip mesh.
type Mesh struct {
	records
	self    wire.Record
	secret  []byte
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards what follows
	conns   map[*meshConn]bool
	left    map[wire.Name]time.Time // peers that have gone
	changes []time.Time             // within the last second
}

type meshConn struct {
	net.Conn
	session *wire.Session
	writing sync.Mutex
}

// StartMesh starts a peer that listens on addr until it is stopped or the test ends.
func StartMesh(t testing.TB, name string, addr netip.AddrPort, secret string) *Mesh {
	t.Helper()
	ln, err := net.Listen("tcp", addr.String())
	// A process that is being forked holds the listener of a stopped peer for a moment.
	for deadline := time.Now().Add(10 * time.Second); err != nil && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		ln, err = net.Listen("tcp", addr.String())
	}
	if err != nil {
		t.Fatal(err)
	}
	m := &Mesh{
		t:      t,
		self:   wire.Record{Name: wire.NameOf(name), NickName: name, UID: random.Uint64() | 1, Version: 2},
		secret: []byte(secret),
		conns:  make(map[*meshConn]bool),
		left:   make(map[wire.Name]time.Time),
	}
	m.life, m.end = context.WithCancel(context.Background())
	m.running.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			m.running.Go(func() { m.serve(conn, false) })
		}
	})
	m.running.Go(func() {
		defer ln.Close()
		for m.sleep(gossipEvery) {
			m.tellAll(nil, wire.Gossip, m.self.Name, m.encoded())
		}
	})
	t.Cleanup(m.Stop)
	return m
}

// Stop ends it for good.
func (m *Mesh) Stop() {
	m.end()
	m.running.Wait()
}

// Dead reports whether it has ended.
func (m *Mesh) Dead() bool { return m.life.Err() != nil }

// sleep waits, and reports whether it still lives.
func (m *Mesh) sleep(d time.Duration) bool {
	select {
	case <-m.life.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Join makes it dial a peer whenever it has no connection to that address.
func (m *Mesh) Join(peer netip.AddrPort, dial func(context.Context, netip.AddrPort) (net.Conn, error)) {
	leadsThere := func(c *meshConn) bool { return netip.MustParseAddrPort(c.RemoteAddr().String()).Addr() == peer.Addr() }
	m.running.Go(func() {
		for wait, lives := redial, true; lives; lives = m.sleep(wait/2 + random.N(wait)) {
			if slices.ContainsFunc(m.connections(), leadsThere) {
				wait = redial
				continue
			}
			wait = min(wait*3/2, maxRedial)
			ctx, cancel := context.WithTimeout(m.life, 10*time.Second)
			conn, err := dial(ctx, peer)
			cancel()
			if err == nil {
				m.serve(conn, true)
			}
		}
	})
}

// Put writes as kOps's programs do: with the clock for a version.
func (m *Mesh) Put(key, value string) {
	m.overwrite(key, legacy.Record{Value: value})
	m.tellAll(nil, wire.Broadcast, m.self.Name, m.encoded())
}

func (m *Mesh) connections() []*meshConn {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.conns))
}

func (m *Mesh) serve(plain net.Conn, dialled bool) {
	defer plain.Close()
	defer context.AfterFunc(m.life, func() { plain.Close() })()
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		m.t.Error(err)
		return
	}
	plain.SetDeadline(time.Now().Add(10 * time.Second))
	c := &meshConn{Conn: plain}
	if c.session, err = wire.Handshake(plain, dialled, m.secret, key); err != nil {
		return
	}
	remote, err := c.session.ExchangeFeatures(wire.Features{Name: m.self.Name, NickName: m.self.NickName, UID: m.self.UID, ConnID: random.Uint64()})
	if err != nil {
		return
	}
	wait := time.Duration(0)
	m.mu.Lock()
	if time.Since(m.left[remote.Name]) < quickReturn {
		wait = silence
	}
	m.conns[c] = true
	m.mu.Unlock()
	speak := time.AfterFunc(wait, func() {
		c.send(wire.Gossip, wire.ChannelTopology, m.self.Name, wire.AppendUpdate(nil, []wire.EncodedRecord{m.self.Encode()}))
		c.send(wire.Gossip, wire.ChannelDNS, m.self.Name, m.encoded())
	})
	defer speak.Stop()
	m.listen(c)
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.conns, c)
	m.left[remote.Name] = time.Now()
}

func (m *Mesh) tellAll(except *meshConn, tag wire.Tag, from wire.Name, state []byte) {
	for _, c := range m.connections() {
		if c != except {
			c.send(tag, wire.ChannelDNS, from, state)
		}
	}
}

func (c *meshConn) send(tag wire.Tag, channel string, from wire.Name, data []byte) {
	c.writing.Lock()
	defer c.writing.Unlock()
	// Whoever has gone hears it when it returns.
	_, _ = c.session.Write(wire.Message{Tag: tag, Channel: channel, From: from, Data: data}.Append(nil))
}

func (m *Mesh) listen(c *meshConn) {
	for c.SetDeadline(time.Now().Add(idle)) == nil {
		frame, err := c.session.Read()
		if err != nil {
			return
		}
		message, err := wire.ParseMessage(frame)
		if err != nil || message.Channel != wire.ChannelDNS {
			continue
		}
		switch news := m.merge(message.Data); {
		case !m.survives(len(news)):
			m.end()
		case len(news) > 0 && message.Tag == wire.Broadcast: // a relayed broadcast keeps its origin
			m.tellAll(c, wire.Broadcast, message.From, legacy.Append(nil, news...))
		case len(news) > 0:
			m.tellAll(c, wire.Gossip, m.self.Name, legacy.Append(nil, news...))
		}
	}
}

// survives counts changes, and reports whether they were not too many.
func (m *Mesh) survives(changes int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.changes = slices.DeleteFunc(m.changes, func(at time.Time) bool { return now.Sub(at) > time.Second })
	for range changes {
		m.changes = append(m.changes, now)
	}
	return len(m.changes) <= maxChanges
}
