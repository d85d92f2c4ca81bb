//go:build binaries && full

package failover

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/hosts"
)

// A harm is what a worker's programs may suffer.
type harm string

const (
	noBalancer harm = "failed_new"     // a new connection through the balancer failed
	noBlock    harm = "failed_lookups" // the hosts file did not lead to the API
	cut        harm = "cut"            // a lasting connection through the balancer ended under a request
	closed     harm = "closed"         // or between two
	cutDirect  harm = "cut_direct"     // one that does not go through the balancer ended
)

// use has each worker use the API until ctx ends: by the hosts file, on new connections, and on lasting ones, busy and
// quiet, through the balancer and beside it.
func (w *week) use(ctx context.Context, users *sync.WaitGroup) {
	for i, m := range w.workers {
		users.Go(func() { w.repeat(ctx, m, "lookups", noBlock, func() error { return w.resolves(m) }) })
		users.Go(func() {
			w.repeat(ctx, m, "new", noBalancer, func() error {
				conn, _, err := w.connect(ctx, m, balancer)
				if err == nil {
					conn.Close()
				}
				return err
			})
		})
		for _, every := range []time.Duration{pingEvery, 5 * time.Second} {
			for range w.controlPlane {
				users.Go(func() { w.keepConnection(ctx, m, balancer, every, cut, closed) })
			}
		}
		users.Go(func() {
			w.keepConnection(ctx, m, w.controlPlane[i%len(w.controlPlane)].at(apiPort), pingEvery, cutDirect, cutDirect)
		})
	}
	for _, m := range w.controlPlane {
		users.Go(func() { w.watchServer(ctx, m) })
	}
	users.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, time.Minute) {
			w.diary.settle(w.t, time.Now().Add(-2*patience)) // any fault of that time is over
		}
	})
}

// watchServer asks an API server from its own node, past every daemon and fault. On a machine that is busy enough it is
// slower than the health checks allow, and is rightly left.
func (w *week) watchServer(ctx context.Context, m *member) {
	const slow = 400 * time.Millisecond // what a first probe waits
	for ctx.Err() == nil {
		began := time.Now()
		if conn, _, err := w.connect(ctx, m, m.at(apiPort)); err == nil {
			conn.Close()
		}
		if due := onBeat(ctx, pingEvery/2); time.Since(began) > due+slow {
			w.diary.disturbed(began)
		}
	}
}

// onBeat waits for the next multiple of a time, and returns how long that was to take. To wake up costs more than a request,
// so the users do it together.
func onBeat(ctx context.Context, every time.Duration) time.Duration {
	wait := time.Until(time.Now().Truncate(every).Add(every))
	pause(ctx, wait)
	return wait
}

func (w *week) repeat(ctx context.Context, m *member, name string, failure harm, try func() error) {
	for ; ctx.Err() == nil; onBeat(ctx, pingEvery) {
		began := time.Now()
		w.diary.count(name)
		if err := try(); err != nil && ctx.Err() == nil {
			w.diary.suffer(m, failure, began, err)
		}
	}
}

// keepConnection keeps a connection, and notes it as busy or as quiet if it ends.
func (w *week) keepConnection(ctx context.Context, m *member, addr string, every time.Duration, busy, quiet harm) {
	for ; ctx.Err() == nil; pause(ctx, redialDelay) {
		conn, in, err := w.connect(ctx, m, addr)
		if err != nil {
			continue // repeat counts those
		}
		for ctx.Err() == nil {
			began := time.Now()
			if onBeat(ctx, every); ended(conn) {
				w.diary.suffer(m, quiet, began, io.EOF)
				break
			}
			w.diary.count("requests")
			if err := ping(conn, in, patience); err != nil {
				w.diary.suffer(m, busy, began, err)
				break
			}
		}
		conn.Close()
	}
}

func (w *week) connect(ctx context.Context, m *member, addr string) (*tls.Conn, *answers, error) {
	raw, err := m.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, nil, err
	}
	return upgrade(tls.Client(raw, w.client.tls), time.Now().Add(patience))
}

// resolves returns an error unless a node's hosts file leads to API servers, and to nothing else.
func (w *week) resolves(m *member) error {
	content, err := os.ReadFile(m.hosts)
	if err != nil {
		return err
	}
	addrs := hosts.Lookup(content, apiName)
	foreign := func(a netip.Addr) bool {
		return !slices.ContainsFunc(w.controlPlane, func(cp *member) bool { return cp.IPv4 == a })
	}
	if len(addrs) == 0 || slices.ContainsFunc(addrs, foreign) {
		return fmt.Errorf("the hosts file is %q", content)
	}
	return nil
}

// A diary has what happened, to be judged afterwards. Safe for concurrent use.
type diary struct {
	mu       sync.Mutex
	counts   map[string]int
	suffered []spell
	allowed  []spell // in which a fault itself took one of a worker's two ways
	unsound  []spell // in which the machine was too busy to play the faults as they were meant
}

// A spell is a time in which a node suffered a harm, or might.
type spell struct {
	node     *member
	harm     harm
	from, to time.Time
	err      error
}

func (s spell) overlaps(o spell) bool { return !s.to.Before(o.from) && !o.to.Before(s.from) }

func (d *diary) count(what string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.counts == nil {
		d.counts = make(map[string]int)
	}
	d.counts[what]++
}

func (d *diary) add(list *[]spell, s spell) {
	d.mu.Lock()
	defer d.mu.Unlock()
	*list = append(*list, s)
}

func (d *diary) suffer(m *member, h harm, since time.Time, err error) {
	log, _ := os.ReadFile(m.log)
	d.add(&d.suffered, spell{m, h, since, time.Now(), fmt.Errorf("%w; the log ends with\n%s", err, log[max(0, len(log)-4000):])})
}

// allow has a harm not count against a node until over is called.
func (d *diary) allow(m *member, h harm) (over func()) {
	began := time.Now()
	return func() { d.add(&d.allowed, spell{node: m, harm: h, from: began, to: time.Now()}) }
}

func (d *diary) disturbed(since time.Time) {
	const aftermath = 15 * time.Second // quiet connections leave a server after ten
	d.add(&d.unsound, spell{from: since, to: time.Now().Add(aftermath)})
}

// settle counts the harms that ended before a time, and fails the test for each that is the daemons' doing.
func (d *diary) settle(t testing.TB, before time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for ; len(d.suffered) > 0 && d.suffered[0].to.Before(before); d.suffered = d.suffered[1:] {
		switch s := d.suffered[0]; {
		case slices.ContainsFunc(d.allowed, func(a spell) bool { return a.node == s.node && a.harm == s.harm && a.overlaps(s) }):
			d.counts[string(s.harm)+"_by_the_fault_itself"]++
		case s.harm != noBlock && slices.ContainsFunc(d.unsound, s.overlaps):
			d.counts[string(s.harm)+"_while_too_busy"]++
		default:
			d.counts[string(s.harm)]++
			t.Errorf("%s: %s from %s to %s: %v", s.node.Name, s.harm, s.from.Format(time.StampMilli), s.to.Format(time.StampMilli), s.err)
		}
	}
}

// judge settles the rest and prints all counts. In seconds_too_busy only the hosts block is judged.
func (d *diary) judge(t *testing.T, began time.Time) {
	d.settle(t, time.Now())
	for at := began; at.Before(time.Now()); at = at.Add(time.Second) {
		d.count("seconds")
		if slices.ContainsFunc(d.unsound, spell{from: at, to: at}.overlaps) {
			d.count("seconds_too_busy")
		}
	}
	if 2*d.counts["seconds_too_busy"] > d.counts["seconds"] {
		fmt.Println("SKIPPED: for most of the time the machine was too busy to judge connections")
	}
	counts := map[string]int{"seconds_too_busy": 0}
	for _, h := range []harm{noBalancer, noBlock, cut, closed, cutDirect} {
		counts[string(h)] = 0
	}
	maps.Copy(counts, d.counts)
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		fmt.Println("week", what, counts[what])
	}
	if d.counts["requests"] == 0 {
		t.Error("no worker has asked anything")
	}
}
