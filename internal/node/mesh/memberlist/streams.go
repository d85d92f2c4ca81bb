package memberlist

import (
	"errors"
	"io"
	"log"
	"net"
	"net/netip"
	"sync"

	hashicorp "github.com/hashicorp/memberlist"
)

// A node that exchanges its whole state with another opens a stream for it. Upstream reads up to 20 MiB of a stream
// into memory before it checks the key, so any client that reaches the port could exhaust memory. Streams are therefore
// limited before that.
const (
	// maxStream is how much of a stream is read, in bytes: more than maxState records and the names of ten thousand
	// members take.
	maxStream = 3 << 20
	// The limits on open streams: per address, from all non-members, and in total.
	maxStreamsPerSource = 8
	maxNonMemberStreams = 16
	maxStreams          = 64
)

var errStreamTooLong = errors.New("stream exceeds the size limit")

// boundedTransport is the network with bounded streams.
type boundedTransport struct {
	*hashicorp.NetTransport
	isMember func(netip.Addr) bool

	streams chan net.Conn
	closing chan struct{} // closed when nobody takes streams any more
	done    chan struct{} // closed when no more can come
	pumped  sync.WaitGroup

	mu         sync.Mutex
	open       map[netip.Addr]int // guarded by mu
	all        int                // guarded by mu
	nonMembers int                // guarded by mu
}

// bindAttempts is how often a port is tried that the kernel has chosen for TCP: it may be taken for UDP.
const bindAttempts = 10

// newBoundedTransport returns a memberlist transport that caps incoming TCP streams, with a lower cap for non-members.
func newBoundedTransport(bind netip.AddrPort, logger *log.Logger, isMember func(netip.Addr) bool) (*boundedTransport, error) {
	attempts := 1
	if bind.Port() == 0 {
		attempts = bindAttempts
	}
	var network *hashicorp.NetTransport
	var err error
	for range attempts {
		network, err = hashicorp.NewNetTransport(&hashicorp.NetTransportConfig{
			BindAddrs: []string{bind.Addr().String()}, BindPort: int(bind.Port()), Logger: logger,
		})
		if err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	t := &boundedTransport{
		NetTransport: network, isMember: isMember,
		streams: make(chan net.Conn), closing: make(chan struct{}), done: make(chan struct{}), open: make(map[netip.Addr]int),
	}
	t.pumped.Go(t.forwardStreamsWithinLimits)
	return t, nil
}

// StreamCh returns the incoming TCP connections that are within the connection limits.
func (t *boundedTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown closes the transport. It keeps draining accepted connections, since NetTransport.Shutdown waits for that.
func (t *boundedTransport) Shutdown() error {
	close(t.closing)
	err := t.NetTransport.Shutdown()
	close(t.done)
	t.pumped.Wait()
	return err
}

func (t *boundedTransport) forwardStreamsWithinLimits() {
	for {
		select {
		case <-t.done:
			return
		case conn := <-t.NetTransport.StreamCh():
			stream := t.admit(conn)
			if stream == nil {
				conn.Close()
				continue
			}
			select {
			case t.streams <- stream:
			case <-t.closing:
				_ = stream.Close()
			}
		}
	}
}

// admit counts conn against the connection limits and caps its size; it returns nil if too many are open.
func (t *boundedTransport) admit(conn net.Conn) *boundedStream {
	at, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return nil
	}
	from := at.Addr().Unmap()
	member := t.isMember(from)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open[from] >= maxStreamsPerSource || t.all >= maxStreams || !member && t.nonMembers >= maxNonMemberStreams {
		return nil
	}
	t.open[from]++
	t.all++
	if !member {
		t.nonMembers++
	}
	return &boundedStream{Conn: conn, remaining: maxStream, release: func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.open[from]--; t.open[from] == 0 {
			delete(t.open, from)
		}
		t.all--
		if !member {
			t.nonMembers--
		}
	}}
}

// boundedStream is a connection with a limit on the bytes read.
type boundedStream struct {
	net.Conn
	remaining int
	release   func()
	once      sync.Once
}

// Read reads from the connection, and fails once the stream has reached its size limit.
func (s *boundedStream) Read(p []byte) (int, error) {
	if s.remaining == 0 {
		return 0, errors.Join(errStreamTooLong, io.ErrUnexpectedEOF)
	}
	n, err := s.Conn.Read(p[:min(len(p), s.remaining)])
	s.remaining -= n
	return n, err
}

// Close closes the connection and frees its slot in the connection limits.
func (s *boundedStream) Close() error {
	s.once.Do(s.release)
	return s.Conn.Close()
}

// hasMemberAt reports whether an address is that of a member that is alive.
func (o *Mesh) hasMemberAt(addr netip.Addr) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range o.members {
		if m.State == Alive && m.Addr.Addr() == addr {
			return true
		}
	}
	return false
}
