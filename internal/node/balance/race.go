package balance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/balance/stream"
	"github.com/muster-dev/muster/internal/node/dialerr"
)

// attempt is one dial that has ended, with the exchange of hellos if there was one.
type attempt struct {
	server  *server
	conn    net.Conn
	answer  []byte // the start of the server's answer
	alert   bool   // the answer is a TLS alert
	err     error
	meaning dialerr.Meaning // what err indicates about the server
	began   time.Time
	took    time.Duration

	connected bool
}

// attemptTimeout bounds each dial together with the answer to the hello. A search that
// found no server is repeated with twice as much.
const attemptTimeout = 2 * time.Second

// retryPause is the time between two searches that found no server, unless the servers change earlier.
const retryPause = time.Second

var (
	// errChanged ends a search because there are servers to try that it does not have.
	errChanged = errors.New("the servers changed")
	// errOutage ends a wait for other clients' searches.
	errOutage = errors.New("no server was reachable before the timeout")
)

// connect finds a server for a client: it tries all of them in dial order, and again with a longer timeout if that
// failed, for what looked dead to one dial may have been busy (k3s#10240). It goes on until connectTimeout, so that a
// client that comes a moment too early is served when the first server returns.
func (b *Balancer) connect(ctx context.Context, c pendingClient) (*server, *relay, error) {
	defer c.opening.Recycle()
	defer b.releaseHalfOpenSlot(c.conn)
	until := time.Now().Add(b.cfg.connectTimeout)
	for pass := 0; ; {
		servers, changed, err := b.dialOrder(c.conn, pass > 0)
		if c.started != nil {
			servers, err = c.started.moveToFront(servers), nil
		}
		if err != nil {
			return nil, nil, err
		}
		wait, reason := retryPause, errOutage
		if servers != nil { // otherwise other clients occupy all half-open dials
			s, r, err := b.search(ctx, until, servers, changed, pass, c)
			if err == nil {
				return s, r, nil
			}
			c.started = nil
			if reason = err; errors.Is(err, errChanged) {
				wait = 0
			} else if pass == 0 {
				wait = b.cfg.staggerDelay
			}
			pass++
		}
		if !b.waitToRetry(ctx, until, wait, changed) {
			return nil, nil, reason
		}
	}
}

// pendingClient is a client that is not connected to a server yet.
type pendingClient struct {
	frontend *frontend
	conn     net.Conn
	opening  stream.Opening
	started  *startedDial // nil if no server was dialled for it yet
}

// startedDial is an attempt that an event loop has started.
type startedDial struct {
	server *server
	since  time.Time
	// finish waits for the attempt to end, as [Balancer.dialServer] does for its own.
	finish func(ctx context.Context, until time.Time) attempt
}

// moveToFront puts the server that is being dialled before the others.
func (a *startedDial) moveToFront(servers []*server) []*server {
	others := slices.DeleteFunc(servers, func(s *server) bool { return s == a.server })
	return append([]*server{a.server}, others...)
}

// search races dials to servers, and connects the client to the winner. Each further pass doubles the dial timeout.
func (b *Balancer) search(ctx context.Context, until time.Time, servers []*server, changed <-chan struct{}, pass int, c pendingClient) (*server, *relay, error) {
	began := time.Now()
	won, err := b.raceDials(ctx, until, servers, c, attemptTimeout<<min(pass, 8), changed)
	if err != nil {
		if !errors.Is(err, errChanged) && ctx.Err() == nil && time.Now().Before(until) {
			b.recordFailedSearch(began, err)
		}
		return nil, nil, err
	}
	r := &relay{frontend: c.frontend, client: c.conn, server: won.conn, toServer: c.opening.Rest, toClient: won.answer, traffic: new(stream.Traffic)}
	r.traffic.FromServer(b.clock(time.Now()))
	if !b.addConnection(won.server, r, c.frontend) {
		won.conn.Close()
		return nil, nil, fmt.Errorf("server %s is out of rotation: %w", won.server.addr, errChanged)
	}
	return won.server, r, nil
}

// race is one search among servers: each is dialled when the one before has failed
// or has hung for a while, and the first that connects and, where there is a hello,
// answers it has won.
type race struct {
	balancer *Balancer
	ctx      context.Context // of all attempts
	cancel   context.CancelFunc
	hello    []byte
	timeout  time.Duration // of each attempt
	stagger  time.Duration // how long one may hang before the next begins

	last      *server   // the one dialled last
	since     time.Time // when that was
	remaining []*server // not dialled yet, best first
	running   int       // attempts whose result is not handled yet
	results   chan attempt

	winner   attempt
	declined attempt // answered the hello with an alert
	outdated bool    // there are servers to try that this race does not have
	failures []string
}

// raceDials returns the first of the servers that accepts the client. When it returns, all
// other dials have ended.
//
// The first server is dialled from the calling goroutine. As long as it answers in time,
// which it nearly always does, no other goroutine takes part. changed is looked at only
// once it does not.
func (b *Balancer) raceDials(ctx context.Context, until time.Time, servers []*server, c pendingClient, timeout time.Duration, changed <-chan struct{}) (attempt, error) {
	attempts, giveUp := context.WithDeadline(ctx, until)
	defer giveUp()
	r := &race{
		balancer: b, ctx: attempts, cancel: giveUp, hello: c.opening.Hello, timeout: timeout, stagger: b.staggerDelay(),
		last: servers[0], since: time.Now(), remaining: servers[1:], running: 1, results: make(chan attempt),
	}
	if c.started != nil {
		r.since = c.started.since
	}
	done := make(chan struct{})
	slow := time.AfterFunc(r.stagger-time.Since(r.since), func() {
		if !r.isLastServerBusy() {
			r.dialNextServer()
		}
		r.awaitAttempts(changed)
		close(done)
	})
	var first attempt
	if c.started != nil {
		first = c.started.finish(attempts, c.started.since.Add(timeout))
	} else {
		first = b.dialServer(attempts, servers[0], r.hello, timeout)
	}
	if slow.Stop() {
		if r.handleResult(first) {
			r.dialNextServer()
			r.awaitAttempts(changed)
		}
	} else {
		r.results <- first
		<-done
	}
	return r.outcome(ctx, until)
}

func (r *race) dialNextServer() {
	if len(r.remaining) == 0 || r.ctx.Err() != nil {
		return
	}
	s := r.remaining[0]
	r.remaining = r.remaining[1:]
	r.last, r.since = s, time.Now()
	r.running++
	go func() { r.results <- r.balancer.dialServer(r.ctx, s, r.hello, r.timeout) }()
}

// awaitAttempts starts attempts and handles their results until all have ended.
func (r *race) awaitAttempts(changed <-chan struct{}) {
	stagger := time.NewTimer(r.stagger)
	defer stagger.Stop()
	for r.running > 0 {
		more := false
		select {
		case <-stagger.C:
			if more = !r.isLastServerBusy(); !more {
				stagger.Reset(r.stagger)
			}
		case <-changed:
			changed, r.outdated = nil, true
			r.cancel()
		case a := <-r.results:
			more = r.handleResult(a)
		}
		if more {
			r.dialNextServer()
			stagger.Reset(r.stagger)
		}
	}
}

// isLastServerBusy reports whether the server dialed last has answered other clients since: it is loaded, not hung, and
// dialing a second server would only add load. It returns false after maxStagger.
func (r *race) isLastServerBusy() bool {
	return time.Since(r.since) < maxStagger && r.balancer.Answered(r.last.addr).After(r.since)
}

// handleResult records the result of an attempt, and reports whether to dial the next server.
func (r *race) handleResult(a attempt) (more bool) {
	b := r.balancer
	r.running--
	switch {
	case a.err == nil && r.winner.conn == nil && a.alert && r.declined.conn == nil:
		// Another may accept; if none does, the client sees the alert, as on a direct
		// connection.
		r.declined = a
		return true
	case a.err == nil && r.winner.conn == nil && !a.alert:
		r.winner = a
		r.cancel()
		b.recordDialSuccess(a.server, a.took, r.hello != nil)
	case a.err == nil:
		a.conn.Close()
	case r.winner.conn != nil:
		if a.took >= r.stagger && !b.Answered(a.server.addr).After(a.began) {
			a.meaning = dialerr.Silence
			b.recordDialFailure(a, fmt.Errorf("no response in %s; %s was faster", humanize.Duration(a.took), r.winner.server.addr))
		}
	case r.outdated || errors.Is(r.ctx.Err(), context.Canceled): // a canceled dial shows nothing about the server
	default:
		r.failures = append(r.failures, fmt.Sprintf("%s: %s", a.server.addr, a.err))
		if r.ctx.Err() != nil && a.took < r.stagger {
			return false // the client's deadline came before the server's
		}
		b.recordDialFailure(a, a.err)
		return true
	}
	return false
}

// outcome returns the attempt that won, or why none did.
func (r *race) outcome(ctx context.Context, until time.Time) (won attempt, err error) {
	late := !time.Now().Before(until)
	switch {
	case r.winner.conn != nil:
		if r.declined.conn != nil {
			r.declined.conn.Close()
			r.balancer.recordDialFailure(r.declined, errors.New("rejected the TLS ClientHello with an alert"))
		}
		return r.winner, nil
	case r.declined.conn != nil:
		return r.declined, nil
	case ctx.Err() != nil:
		r.failures = append(r.failures, ctx.Err().Error())
	case late:
		r.failures = append(r.failures, "timed out")
	case r.outdated:
		return attempt{}, errChanged
	}
	return attempt{}, errors.New(strings.Join(r.failures, "; "))
}

// maxStagger bounds the stagger delay, however slow all servers are.
const maxStagger = time.Second

// staggerDelay is how long a dial may hang before the next server is dialled as well. It
// grows while all servers are slow, because dialling two makes both slower still.
func (b *Balancer) staggerDelay() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.cfg.staggerDelay, min(4*b.dialTime, maxStagger))
}

// dialServer dials one server and exchanges hellos with it. Meanwhile it counts as load.
func (b *Balancer) dialServer(ctx context.Context, s *server, hello []byte, timeout time.Duration) attempt {
	b.mu.Lock()
	s.dialing++
	b.mu.Unlock()
	a := attempt{server: s, began: time.Now()}
	until := a.began.Add(timeout)
	a.conn, a.err = b.dial(ctx, until, s.addr)
	a.connected = a.err == nil
	if a.err == nil && hello != nil {
		a.exchangeHello(ctx, until, hello)
	}
	return b.finishAttempt(a)
}

// finishAttempt records the end of an attempt, and when that was.
func (b *Balancer) finishAttempt(a attempt) attempt {
	a.took = time.Since(a.began)
	b.mu.Lock()
	a.server.dialing--
	b.mu.Unlock()
	if a.err != nil {
		a.meaning = dialerr.Classify(a.err)
		a.err = simplifyDialError(a.err, a.took)
	}
	return a
}

// exchangeHello makes the attempt fail unless the server answers the client's hello before
// until and before ctx ends. An empty hello was sent before.
func (a *attempt) exchangeHello(ctx context.Context, until time.Time, hello []byte) {
	conn := a.conn
	conn.SetDeadline(until)
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(expiredDeadline) })
	a.answer, a.alert, a.err = exchangeHello(conn, hello)
	if !stop() && a.err == nil {
		a.err = ctx.Err() // the deadline may still hit a connection in use
	}
	if a.err == nil {
		a.err = conn.SetDeadline(time.Time{})
	}
	if a.err != nil {
		conn.Close()
		a.conn, a.answer = nil, nil
	}
}

var expiredDeadline = time.Unix(1, 0)

// simplifyDialError strips from a dial error what the log line already contains.
func simplifyDialError(err error, took time.Duration) error {
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		return fmt.Errorf("no response in %s", humanize.Duration(took))
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return file.Err
	}
	return err
}
