package eventloop

import (
	"context"
	"errors"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance/socket"
	"github.com/muster-dev/muster/internal/node/balance/stream"
)

// Loop is one event loop. It runs on one goroutine, with an epoll set of its own.
type Loop struct {
	Config
	handler Handler

	epollFD int
	wakeFD  int           // an eventfd(2); see wake
	pairs   []*pair       // by the descriptors of both sides; nil for those not watched
	counts  [gone + 1]int // of pairs in each stage
	queues  [tuned]queue  // by stage
	buf     [stream.BufferSize]byte
	clock   int64 // the time of the events that are being handled; see stream.Traffic
	streak  int   // turns in a row that came within busyTurnGap of the one before
	spareP  bool  // other goroutines have a P while the loops keep theirs

	listener  *listenSocket
	listening bool
	backoff   time.Duration // after the last failure to accept; 0 after a success
	acceptAt  time.Time     // when accepting is tried again; zero while it works

	mu         sync.Mutex // guards the below, which other goroutines use
	toEnd      []*pair
	idleCloses []idleCloseRequest
	closed     bool // wakeFD is closed
}

// maxLoops bounds the loops of a listener: two carry more than any node needs.
const maxLoops = 2

// New returns the loops that will serve a listener, which has to be a socket. They use a duplicate of its descriptor, so
// the caller closes ln. Each of them must be Run.
func New(ln Listener, handler Handler, cfg Config) ([]*Loop, error) {
	listener, err := newListenSocket(ln)
	if err != nil {
		return nil, err
	}
	defer listener.release()
	var loops []*Loop
	for range min(runtime.NumCPU(), maxLoops) {
		l, err := newLoop(listener, handler, cfg)
		if err != nil {
			for _, l := range loops {
				l.close()
			}
			return nil, err
		}
		loops = append(loops, l)
	}
	return loops, nil
}

func newLoop(listener *listenSocket, handler Handler, cfg Config) (*Loop, error) {
	if cfg.Kernel == nil {
		cfg.Kernel = linux{}
	}
	l := &Loop{Config: cfg, handler: handler, listener: listener, listening: true, epollFD: noFD, wakeFD: noFD}
	l.spareP = runtime.GOMAXPROCS(0) > maxLoops
	listener.retain()
	l.queues[reading] = queue{stage: reading, after: cfg.HelloTimeout}
	l.queues[waiting] = queue{stage: waiting, after: cfg.RetryPause}
	l.queues[dialing] = queue{stage: dialing, after: cfg.StaggerDelay}
	l.queues[joined] = queue{stage: joined, after: socket.TuneAfter}
	var err error
	if l.epollFD, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		l.close()
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if l.wakeFD, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		l.close()
		return nil, os.NewSyscallError("eventfd", err)
	}
	if err = errors.Join(l.addToEpoll(l.wakeFD, unix.EPOLLIN|unix.EPOLLET), l.listen()); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *Loop) addToEpoll(fd int, events uint32) error {
	e := unix.EpollEvent{Events: events, Fd: int32(fd)}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(l.epollFD, unix.EPOLL_CTL_ADD, fd, &e))
}

func (l *Loop) removeFromEpoll(fd int) { _ = unix.EpollCtl(l.epollFD, unix.EPOLL_CTL_DEL, fd, nil) }

// pairOf returns the client-server pair that the descriptor belongs to, or nil if the loop does not watch it.
func (l *Loop) pairOf(fd int) *pair {
	if fd >= len(l.pairs) {
		return nil
	}
	return l.pairs[fd]
}

// close closes all that the loop still holds.
func (l *Loop) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	for _, p := range l.pairs {
		if p != nil {
			p.close(noFD)
		}
	}
	l.stopListening()
	for _, fd := range []int{l.epollFD, l.wakeFD} {
		if fd != noFD {
			_ = unix.Close(fd)
		}
	}
}

// Wake makes the loop check whether an outage is over. Any goroutine may call it.
func (l *Loop) Wake() { l.wake() }

// wake interrupts the loop's epoll wait, and has it close the given connections. Any goroutine may call it.
func (l *Loop) wake(end ...*pair) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.toEnd = append(l.toEnd, end...)
		l.Kernel.Wake(l.wakeFD)
	}
}

// idleCloseRequest asks for a pair to be closed unless it has carried data since the request.
type idleCloseRequest struct {
	*pair
	spoken int64
}

// requestIdleClose asks the loop to close p, unless p has carried data since its Traffic.LastActivity was spoken.
func (l *Loop) requestIdleClose(p *pair, spoken int64) {
	l.mu.Lock()
	l.idleCloses = append(l.idleCloses, idleCloseRequest{p, spoken})
	l.mu.Unlock()
	l.wake()
}

// Run serves clients until ctx ends, and then those that are joined to a server until
// none is left.
func (l *Loop) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { l.wake() })
	defer stop()
	defer l.close()
	events := make([]unix.EpollEvent, 128)
	for l.listening || l.hasClients() {
		n, err := l.Kernel.Wait(l.epollFD, events, l.nextTimerDue(), l.streak == busyAfter && l.spareP)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return os.NewSyscallError("epoll_wait", err)
		}
		now := time.Now()
		l.beginTurn(now)
		for _, e := range events[:max(n, 0)] {
			switch fd := int(e.Fd); fd {
			case l.listener.fd:
				l.accept(n, now)
			case l.wakeFD: // edge-triggered: nothing to read
			default:
				if p := l.pairOf(fd); p != nil {
					p.onEvent(fd, e.Events, now)
				}
			}
		}
		l.handleCloseRequests()
		l.runDueTimers(now)
		l.resumeWaiting(now)
		if l.listening && ctx.Err() != nil {
			l.stopListening()
			l.resetUnjoined()
		}
	}
	return nil
}

// A loop is busy after busyAfter turns, each within busyTurnGap of the one before: more than a single connection or
// request takes.
const (
	busyTurnGap = briefWait / 2
	busyAfter   = 16
)

// beginTurn updates the loop's clock, and its count of iterations in quick succession, which shows that it is busy.
func (l *Loop) beginTurn(now time.Time) {
	clock := int64(now.Sub(l.Epoch))
	if l.streak = min(l.streak+1, busyAfter); clock-l.clock > int64(busyTurnGap) {
		l.streak = 0
	}
	l.clock = clock
}

func (l *Loop) hasClients() bool {
	return slices.ContainsFunc(l.counts[:gone], func(pairs int) bool { return pairs > 0 })
}

func (l *Loop) runDueTimers(now time.Time) {
	if !l.acceptAt.IsZero() && !now.Before(l.acceptAt) {
		l.acceptAt = time.Time{}
		if err := l.listen(); err != nil {
			l.acceptAt = now.Add(time.Second) // the kernel was out of memory
		}
	}
	for i := range l.queues {
		for p := l.queues[i].popDue(now); p != nil; p = l.queues[i].popDue(now) {
			p.onTimeout(now)
		}
	}
}

func (l *Loop) nextTimerDue() time.Time {
	next := l.acceptAt
	for i := range l.queues {
		if due := l.queues[i].due(); !due.IsZero() && (next.IsZero() || due.Before(next)) {
			next = due
		}
	}
	return next
}

func (l *Loop) handleCloseRequests() {
	l.mu.Lock()
	pairs, idleCloses := l.toEnd, l.idleCloses
	l.toEnd, l.idleCloses = nil, nil
	l.mu.Unlock()
	for _, p := range idleCloses {
		switch {
		case p.successor != nil:
			p.successor.EndIfIdle(p.spoken)
		case p.stage != gone && p.traffic.LastActivity.Load() == p.spoken && !hasUnreadData(p.clientFD):
			p.close(noFD)
		}
	}
	for _, p := range pairs {
		if p.successor != nil {
			p.successor.End()
		} else {
			p.close(noFD)
		}
	}
}

// resumeWaiting dials for waiting clients once an outage is over, maxDialing at a time: a server that has just come
// back would be slow to answer all at once, and its health checks would queue behind them.
func (l *Loop) resumeWaiting(now time.Time) {
	for l.counts[waiting] > 0 && l.counts[dialing] < maxDialing && !l.handler.InOutage() {
		p := l.queues[waiting].pop()
		if p == nil {
			return
		}
		p.dial(now)
	}
}

// maxDialing is how many waiting clients a loop dials for at a time.
const maxDialing = 32

// resetUnjoined resets the clients that are not joined to a server yet.
func (l *Loop) resetUnjoined() {
	for _, p := range l.pairs {
		if p != nil && p.stage < joined {
			p.reset()
		}
	}
}

// queue is a timer queue: the pairs that entered a stage, in that order, all with the
// same timeout. A pair that has moved on stays in it until it would have been due.
type queue struct {
	stage stage
	after time.Duration // the timeout
	pairs []*pair
}

func (q *queue) add(p *pair) { q.pairs = append(q.pairs, p) }

// due returns when the first pair's timeout ends; zero if there is none.
func (q *queue) due() time.Time {
	for len(q.pairs) > 0 {
		if p := q.pairs[0]; p.stage == q.stage {
			return p.since.Add(q.after)
		}
		q.removeFirst()
	}
	return time.Time{}
}

// popDue removes and returns the first pair if its timeout has ended, or nil.
func (q *queue) popDue(now time.Time) *pair {
	due := q.due()
	if due.IsZero() || now.Before(due) {
		return nil
	}
	return q.pop()
}

// pop removes and returns the oldest client that is still in the queue's stage, due or not; nil if there is none.
func (q *queue) pop() *pair {
	if q.due().IsZero() {
		return nil
	}
	p := q.pairs[0]
	q.removeFirst()
	return p
}

func (q *queue) removeFirst() {
	q.pairs[0] = nil
	q.pairs = q.pairs[1:]
}
