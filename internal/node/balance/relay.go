package balance

import (
	"cmp"
	"errors"
	"io"
	"net"
	"sync"

	"github.com/muster-dev/muster/internal/node/balance/socket"
	"github.com/muster-dev/muster/internal/node/balance/stream"
)

// link is a client joined to a server, carried by an event loop or by a relay.
type link = stream.Link

// relay is a link that is carried by two goroutines of its own.
type relay struct {
	frontend       *frontend
	client, server net.Conn
	// toServer and toClient are what was read from the other side before they were
	// joined, and are sent first.
	toServer, toClient []byte
	traffic            *stream.Traffic
	once               sync.Once
}

// run carries bytes both ways until both sides have finished or one failed, and
// returns with both connections closed.
func (r *relay) run(in, out meter) {
	var wg sync.WaitGroup
	wg.Go(func() { r.copyToServer(in) })
	r.copyToClient(out)
	wg.Wait()
	r.End()
}

// End closes the client's and the server's connection.
func (r *relay) End() { r.close(nil) }

// EndIfIdle closes both connections, unless they have carried data since Traffic.LastActivity was spoken.
func (r *relay) EndIfIdle(spoken int64) {
	if r.traffic.LastActivity.Load() == spoken {
		r.End()
	}
}

func (r *relay) ResetRetransmitBackoff() { _ = socket.ResetRetransmitBackoff(r.server) }

// Traffic returns the record of when the client and the server last sent data.
func (r *relay) Traffic() *stream.Traffic { return r.traffic }

// meter has the callbacks for one direction: when data arrives, and how much was forwarded.
type meter struct {
	onReceive func()
	onForward func(uint64)
}

// copyToServer forwards the client's data until it ends. It and copyToClient exist by name so that a dump of goroutines
// shows which direction each is blocked in.
func (r *relay) copyToServer(m meter) {
	r.propagateClose(r.server, transfer(r.server, r.client, r.toServer, m))
}
func (r *relay) copyToClient(m meter) {
	before := r.toClient
	r.toClient = nil
	r.propagateClose(r.client, transfer(r.client, r.server, before, m))
}

// propagateClose forwards the end of one direction: EOF as a half-close, and a failure as a failure of both directions.
func (r *relay) propagateClose(dst net.Conn, failed net.Conn) {
	if failed != nil {
		r.close(failed)
		return
	}
	half, ok := dst.(interface{ CloseWrite() error })
	if !ok {
		dst.Close()
		return
	}
	_ = half.CloseWrite()
}

// close closes both sides; only the first call counts. The client goes first, so
// that it sees an orderly end. If one side failed, the other sees what a direct
// connection would show, a reset, and never takes half an answer for a whole one.
func (r *relay) close(failed net.Conn) {
	r.once.Do(func() {
		for _, conn := range []net.Conn{r.client, r.server} {
			if failed != nil && conn != failed {
				resetConn(conn)
			} else {
				conn.Close()
			}
		}
	})
}

// transfer copies what was read from src before, and then src until it ends, to dst.
// It returns which of them failed, or nil. Small messages are read and written; bulk
// data is spliced by the kernel where it can.
func transfer(dst, src net.Conn, before []byte, m meter) (failed net.Conn) {
	if len(before) > 0 {
		m.onReceive()
		if _, err := dst.Write(before); err != nil {
			return dst
		}
		m.onForward(uint64(len(before)))
		recycleHelloResponseBuffer(before)
	}
	read, bulk := newReader(src), newSplicer(dst, src)
	defer bulk.close()
	for {
		buf, err := read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return src
		}
		m.onReceive()
		_, err = dst.Write(buf)
		m.onForward(uint64(len(buf)))
		putBuffer(buf)
		if err != nil {
			return dst
		}
		if len(buf) == stream.BufferSize {
			if failed := bulk.copyBulk(m); failed != nil {
				return failed
			}
		}
	}
}

var buffers = sync.Pool{New: func() any { return new([stream.BufferSize]byte) }}

func getBuffer() []byte { return buffers.Get().(*[stream.BufferSize]byte)[:] }

func putBuffer(buf []byte) { buffers.Put((*[stream.BufferSize]byte)(buf[:stream.BufferSize])) }

// bufferedReader is newReader for connections without a descriptor: it keeps a buffer while it waits.
func bufferedReader(src net.Conn) func() ([]byte, error) {
	return func() ([]byte, error) {
		buf := getBuffer()
		n, err := src.Read(buf)
		if n == 0 {
			putBuffer(buf)
			return nil, cmp.Or(err, io.ErrNoProgress)
		}
		return buf[:n], nil
	}
}

// resetConn closes conn so that the other side sees a failure, not an end.
func resetConn(conn net.Conn) {
	if tcp, ok := conn.(interface{ SetLinger(seconds int) error }); ok {
		_ = tcp.SetLinger(0)
	}
	conn.Close()
}
