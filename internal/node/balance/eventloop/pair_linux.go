package eventloop

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance/socket"
	"github.com/muster-dev/muster/internal/node/balance/stream"
)

// stage is how far a pair has come.
type stage int

const (
	reading stage = iota // the client's hello is not complete yet
	waiting              // waits for the end of an outage
	dialing              // a server has yet to answer the hello
	joined               // joined to a server
	tuned                // joined for socket.TuneAfter, with keep-alive and user timeout set
	gone                 // closed, or handed off
)

const noFD = -1

// pair is a client that a loop serves and, in time, the client's server. Only the
// loop's goroutine uses it, but for the methods of stream.Link.
type pair struct {
	loop     *Loop
	clientFD int
	peer     syscall.Sockaddr
	deadline time.Time // for finding a server
	stage    stage
	since    time.Time // when the stage began
	buf      stream.OpeningBuffer
	opening  stream.Opening

	server     Server
	serverFD   int // or noFD
	helloSent  bool
	halfClosed int         // the descriptor of the side that has ended its stream, or noFD
	successor  stream.Link // the link that it was handed off to
	traffic    stream.Traffic
}

// End asks the event loop to close the client's and the server's connection. Any goroutine may call it.
func (p *pair) End() { p.loop.wake(p) }

// EndIfIdle asks the event loop to close both sides, unless they have sent data since Traffic.LastActivity was spoken.
func (p *pair) EndIfIdle(spoken int64) { p.loop.requestIdleClose(p, spoken) }

// ResetRetransmitBackoff makes the kernel retransmit unacknowledged data to the server soon, where it can.
func (p *pair) ResetRetransmitBackoff() { _ = socket.ResetRetransmitBackoffFD(p.serverFD) }

// Traffic returns the record of when the client and the server last sent data.
func (p *pair) Traffic() *stream.Traffic { return &p.traffic }

// admit begins to serve a client that was accepted, usually with its hello there to read.
func (l *Loop) admit(client int, peer syscall.Sockaddr, now time.Time) {
	l.handler.CountAccepted()
	p := &pair{loop: l, clientFD: client, peer: peer, serverFD: noFD, halfClosed: noFD, since: now}
	l.counts[reading]++
	if p.readHello(now); p.stage == reading && p.watchClient() {
		l.queues[reading].add(p)
	}
}

// setStage moves a client's connection to another state, such as dialing, and updates the loop's count of each.
func (p *pair) setStage(s stage, now time.Time) {
	p.loop.counts[p.stage]--
	p.loop.counts[s]++
	p.stage, p.since = s, now
}

// watchClient adds the client's socket to the epoll set if needed. On failure it resets the client and returns false.
func (p *pair) watchClient() bool {
	return p.loop.pairOf(p.clientFD) != nil || p.watch(p.clientFD, unix.EPOLLIN)
}

// watch adds a descriptor of the pair to the loop's epoll set, edge-triggered. It reports
// false if that failed, and has then reset the client.
func (p *pair) watch(fd int, events uint32) bool {
	l := p.loop
	if err := l.addToEpoll(fd, events|unix.EPOLLRDHUP|unix.EPOLLET); err != nil {
		l.Logger.Debug("client reset", "client", toAddrPort(p.peer), "reason", err)
		p.reset()
		return false
	}
	for fd >= len(l.pairs) {
		l.pairs = append(l.pairs, nil)
	}
	l.pairs[fd] = p
	return true
}

// onEvent takes the next step after an event on one side. The events themselves matter
// little: reading and writing show what has happened.
func (p *pair) onEvent(fd int, events uint32, now time.Time) {
	switch {
	case p.stage == reading:
		p.readHello(now)
	case p.stage == waiting || p.stage == dialing && fd == p.clientFD:
		// The event may be about a descriptor that had this number a moment ago.
		if events&hangUp != 0 && hasHungUp(p.clientFD) {
			p.close(noFD)
		}
	case p.stage == dialing && !p.helloSent:
		p.sendHello()
	case p.stage == dialing:
		p.readAnswer(events, now)
	case fd == p.clientFD:
		p.forward(p.clientFD, p.serverFD, events)
	default:
		p.forward(p.serverFD, p.clientFD, events)
	}
}

// hangUp are the events of a side from which nothing more will come.
const hangUp = unix.EPOLLRDHUP | unix.EPOLLHUP | unix.EPOLLERR

// onTimeout retries, resets, hands off or tunes a connection that has been in one state for that state's timeout.
func (p *pair) onTimeout(now time.Time) {
	switch p.stage {
	case waiting:
		if now.After(p.deadline) {
			p.loop.handler.CountFailed()
			p.reset()
			return
		}
		p.dial(now)
	case reading:
		p.handOffSearch(p.buf.Partial(), nil)
	case dialing:
		p.handOffSlowDial()
	case joined:
		p.setStage(tuned, now)
		if err := socket.TuneFD(p.serverFD); err != nil {
			p.loop.Logger.Debug("cannot set socket options", "server", p.server.Addr(), "error", err)
		}
	}
}

// readHello reads the client's hello and, once it is complete, dials.
func (p *pair) readHello(now time.Time) {
	for {
		n, err := Read(p.clientFD, p.buf.Space())
		if errors.Is(err, unix.EAGAIN) {
			return
		}
		if err != nil || n == 0 {
			p.close(noFD)
			return
		}
		opening, whole := p.buf.Add(n)
		if !whole {
			continue // edge-triggered: data that has already arrived causes no further event
		}
		switch p.opening = opening; {
		case opening.Hello == nil || len(opening.Rest) > 0:
			p.handOffSearch(opening, nil)
		case hasHungUp(p.clientFD):
			p.close(noFD)
		default:
			p.deadline = now.Add(p.loop.ConnectTimeout)
			p.dial(now)
		}
		return
	}
}

// dial connects to the server that the handler picks and sends it the hello.
func (p *pair) dial(now time.Time) {
	server, wait := p.loop.handler.Pick(now)
	if wait {
		if p.watchClient() {
			p.setStage(waiting, now)
			p.loop.queues[waiting].add(p)
		}
		return
	}
	if server == nil {
		p.handOffSearch(p.opening, nil)
		return
	}
	p.server = server
	p.setStage(dialing, now)
	var err error
	if p.serverFD, err = p.loop.Kernel.Connect(p.server.Addr()); err != nil {
		p.handOffFailure(err)
		return
	}
	if p.sendHello(); p.stage != dialing {
		return
	}
	events := uint32(unix.EPOLLIN)
	if !p.helloSent {
		events |= unix.EPOLLOUT
	}
	if p.watch(p.serverFD, events) {
		p.loop.queues[dialing].add(p)
	}
}

// sendHello sends the hello if the connection is up, which on the same machine it may be
// at once.
func (p *pair) sendHello() {
	n, err := write(p.serverFD, p.opening.Hello)
	switch {
	case errors.Is(err, unix.EAGAIN):
	case err != nil:
		p.handOffFailure(os.NewSyscallError("connect", err))
	case n < len(p.opening.Hello):
		p.handOffFailure(errors.New("socket buffer is too small for the TLS ClientHello"))
	default:
		p.helloSent = true
	}
}

// readAnswer reads the server's answer to the hello, and joins the client to it.
func (p *pair) readAnswer(events uint32, now time.Time) {
	l, buf := p.loop, p.loop.buf[:]
	n, err := Read(p.serverFD, buf)
	if errors.Is(err, unix.EAGAIN) {
		return
	}
	if err != nil || n == 0 {
		p.handOffFailure(stream.AnswerError(err))
		return
	}
	alert, err := stream.ClassifyAnswer(buf[:n])
	if err != nil {
		p.handOffFailure(err)
		return
	}
	if alert {
		p.handOffAlert(bytes.Clone(buf[:n]))
		return
	}
	p.traffic.FromServer(l.clock) // before others can see the link
	if !l.handler.Join(p.server, p, p.since) {
		// It left the set meanwhile.
		p.closeServerSocket()
		p.handOffSearch(p.opening, nil)
		return
	}
	p.join(buf[:n], now)
	if p.stage == joined && (n == len(buf) || events&hangUp != 0) {
		p.forward(p.serverFD, p.clientFD, events) // edge-triggered: data that has already arrived causes no further event
	}
}

// join sends the server's answer to the TLS hello on to the client, and begins to forward data both ways.
func (p *pair) join(answer []byte, now time.Time) {
	p.setStage(joined, now)
	p.opening.Recycle()
	if p.loop.Logger.Enabled(context.Background(), slog.LevelDebug) {
		p.loop.Logger.Debug("client connected", "client", toAddrPort(p.peer), "server", p.server.Addr())
	}
	if p.loop.handler.Closing() {
		p.close(noFD)
		return
	}
	p.loop.queues[joined].add(p)
	if !p.send(p.serverFD, p.clientFD, answer) {
		return
	}
	if p.loop.pairOf(p.clientFD) == nil {
		p.watch(p.clientFD, unix.EPOLLIN)
	} else {
		p.forward(p.clientFD, p.serverFD, hangUp) // its events were ignored while it waited
	}
}

// forward copies the available data from the socket from to the socket to, after the given epoll events.
func (p *pair) forward(from, to int, events uint32) {
	buf := p.loop.buf[:]
	for {
		n, err := Read(from, buf)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return
		case err != nil:
			p.close(from)
			return
		case n == 0:
			p.halfClose(from, to)
			return
		}
		if !p.send(from, to, buf[:n]) {
			return
		}
		if n == len(buf) {
			p.handOffRelay(from, nil) // bulk
			return
		}
		// After a short read, more data makes another event; the end of the stream may
		// be part of this one.
		if events&hangUp == 0 {
			return
		}
	}
}

// send writes what came from one side to the other. It reports false if the pair was
// closed or handed off.
func (p *pair) send(from, to int, data []byte) bool {
	if from == p.clientFD {
		p.traffic.FromClient(p.loop.clock)
	} else {
		p.traffic.FromServer(p.loop.clock)
	}
	n, err := write(to, data)
	if err != nil && !errors.Is(err, unix.EAGAIN) {
		p.close(to)
		return false
	}
	sent := uint64(max(n, 0))
	if from == p.clientFD {
		p.loop.handler.CountIn(p.server, sent)
	} else {
		p.loop.handler.CountOut(p.server, sent)
	}
	if int(sent) < len(data) {
		p.handOffRelay(from, bytes.Clone(data[sent:]))
		return false
	}
	return true
}

// halfClose passes on the end of one side's stream.
func (p *pair) halfClose(from, to int) {
	switch p.halfClosed {
	case noFD:
		p.halfClosed = from
		_ = unix.Shutdown(to, unix.SHUT_WR)
	case to:
		p.close(noFD)
	}
}

// close closes both sides. If one of them is broken, the other sees a reset,
// as on a direct connection.
func (p *pair) close(broken int) {
	if p.stage == gone {
		return
	}
	// Released first: while the handler has the pair, its descriptor must stay open.
	switch p.stage {
	case dialing:
		p.loop.handler.AbandonDial(p.server)
	case joined, tuned:
		p.loop.handler.Release(p.server, p)
	}
	for _, fd := range []int{p.clientFD, p.serverFD} {
		if fd == noFD {
			continue
		}
		if broken != noFD && fd != broken {
			resetOnClose(fd)
		}
		p.forgetFD(fd)
		_ = unix.Close(fd)
	}
	p.setStage(gone, p.since)
}

// reset closes a pair that was not joined, so that the client sees a reset.
func (p *pair) reset() {
	resetOnClose(p.clientFD)
	p.close(noFD)
}

func (p *pair) forgetFD(fd int) {
	if fd < len(p.loop.pairs) {
		p.loop.pairs[fd] = nil
	}
}
