package balance_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/balance"
	"github.com/muster-dev/muster/internal/node/endpoint"
)

// machine is a server with its kernel, for use in a bubble. What it is sent while it is away or stopped waits, as with
// TCP, and is handled afterwards.
type machine struct {
	mu       sync.Mutex
	changed  chan struct{} // closed when one of the below changes
	away     bool          // no packet gets there
	stopped  bool          // the process does not run; the kernel accepts and acknowledges
	deaf     bool          // new connections are accepted and not served
	refuses  bool          // the process has closed its listener
	dead     bool          // the process has exited
	accepted []net.Conn
}

func (m *machine) set(change func(*machine)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(m)
	if m.dead {
		for _, c := range m.accepted {
			c.Close()
		}
	}
	close(m.changed)
	m.changed = make(chan struct{})
}

// await waits until ok, and reports false if ctx ends before.
func (m *machine) await(ctx context.Context, ok func(*machine) bool) bool {
	for {
		m.mu.Lock()
		done, changed := ok(m), m.changed
		m.mu.Unlock()
		if done {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}

func runs(m *machine) bool { return !m.away && !m.stopped }

// errAway is for a dial whose packets are lost.
var errAway = errors.New("the machine is away")

// accept serves the far end of a new connection, or returns why there is none.
func (m *machine) accept(life context.Context, far net.Conn) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.away:
		return errAway
	case m.refuses || m.dead:
		return refuses(life)
	}
	m.accepted = append(m.accepted, far)
	go m.serve(life, far, m.deaf)
	return nil
}

// dataPath connects a balancer in a bubble to its clients and servers, so that one of its two data paths carries them.
// It sets the hooks of cfg that it needs, and passes each connection to a server to accept.
type dataPath func(t *testing.T, cfg *balance.TestConfig, accept func(netip.AddrPort, net.Conn) error) (ln net.Listener, connect func() net.Conn)

// dataPaths are those of this system, by name.
var dataPaths = map[string]dataPath{"goroutines": overPipes}

func overPipes(_ *testing.T, cfg *balance.TestConfig, accept func(netip.AddrPort, net.Conn) error) (net.Listener, func() net.Conn) {
	cfg.Dial = func(ctx context.Context, server netip.AddrPort) (net.Conn, error) {
		near, far := net.Pipe()
		switch err := accept(server, far); {
		case errors.Is(err, errAway):
			// A packet that is lost is sent again only after a second, which no dial of these waits for.
			return nil, hangs(ctx)
		case err != nil:
			return nil, err
		}
		return near, nil
	}
	w := newWires()
	return w, func() net.Conn {
		near, far := net.Pipe()
		w.clients <- far
		return near
	}
}

// serve answers a hello, and then each byte after as many tenths of a second.
func (m *machine) serve(life context.Context, conn net.Conn, deaf bool) {
	defer conn.Close()
	in := make(chan byte, 100)
	go func() {
		defer close(in)
		b := make([]byte, 5) // a record's header
		if _, err := io.ReadFull(conn, b); err != nil {
			return
		}
		if _, err := io.CopyN(io.Discard, conn, int64(b[3])<<8|int64(b[4])); err != nil {
			return
		}
		in <- 0
		for {
			n, err := conn.Read(b[:1])
			if err != nil {
				return
			}
			if n > 0 {
				in <- b[0]
			}
		}
	}()
	answer := []byte(willing + "\x03\x03\x00\x01.")
	for tenths := range in {
		time.Sleep(time.Duration(tenths) * 100 * time.Millisecond)
		if deaf || !m.await(life, runs) {
			continue
		}
		conn.Write(answer)
		answer = answer[:1]
	}
}

// user is a client that asks for something again and again.
type user struct {
	pause  time.Duration // between an answer and the next question; 0 asks nothing
	tenths byte          // of a second that an answer takes

	mu    sync.Mutex
	asks  bool
	ended time.Time
	cut   bool // a request was under way
}

func (u *user) run(conn net.Conn) {
	defer conn.Close()
	ends := make(chan struct{})
	answers := make(chan struct{}, 1)
	go func() {
		defer close(ends)
		for b := make([]byte, 1); ; {
			if _, err := conn.Read(b); err != nil {
				u.mu.Lock()
				u.ended, u.cut = time.Now(), u.asks
				u.mu.Unlock()
				return
			}
			u.mu.Lock()
			u.asks = false
			u.mu.Unlock()
			answers <- struct{}{}
		}
	}()
	if u.pause == 0 {
		<-ends
		return
	}
	for {
		u.mu.Lock()
		over := !u.ended.IsZero()
		u.asks = !over
		u.mu.Unlock()
		if over {
			return
		}
		conn.Write([]byte{u.tenths})
		select {
		case <-answers:
			time.Sleep(u.pause)
		case <-ends:
			return
		}
	}
}

func (u *user) fate() (ended time.Time, cut bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.ended, u.cut
}

// scenario is a failing server with three clients, a second server, and a balancer in front of both.
type scenario struct {
	*balance.Balancer
	victim, other machine
	talks, waits  user // asks every 400 ms; asks for what takes 6 s
	rests         user // asks nothing
	connect       func() net.Conn
	events        chronicle
}

func (p *scenario) update(t *testing.T, victim endpoint.Health) {
	t.Helper()
	update(t, p.Balancer, withHealth(t, []netip.AddrPort{first, second}, first, victim))
}

// join returns the connection of a new client of the victim.
func (p *scenario) join(t *testing.T) net.Conn {
	t.Helper()
	update(t, p.Balancer, set(t, first))
	defer p.update(t, endpoint.Up)
	near := p.connect()
	io.WriteString(near, hello)
	if _, err := io.ReadFull(near, make([]byte, 6)); err != nil {
		t.Errorf("not served: %v", err)
	}
	return near
}

// withParty runs withPartyOn on each data path.
func withParty(t *testing.T, f func(*testing.T, *scenario)) {
	t.Helper()
	for name := range dataPaths {
		t.Run(name, func(t *testing.T) { withPartyOn(t, name, f) })
	}
}

// withPartyOn runs f in a bubble at a moment at which everybody is served.
func withPartyOn(t *testing.T, path string, f func(*testing.T, *scenario)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &scenario{talks: user{pause: 400 * time.Millisecond}, waits: user{pause: time.Millisecond, tenths: 60}}
		p.victim.changed, p.other.changed = make(chan struct{}), make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		cfg := balance.TestConfig{Logger: p.events.logger()}
		ln, connect := dataPaths[path](t, &cfg, func(server netip.AddrPort, far net.Conn) error {
			if server == first {
				return p.victim.accept(ctx, far)
			}
			return p.other.accept(ctx, far)
		})
		p.Balancer, p.connect = balance.NewForTest(cfg), connect
		update(t, p.Balancer, set(t, first))
		done := make(chan error)
		go func() { done <- p.Run(ctx, ln) }()
		var users sync.WaitGroup
		for _, u := range []*user{&p.talks, &p.waits, &p.rests} {
			conn := p.join(t)
			users.Go(func() { u.run(conn) })
		}
		time.Sleep(1100 * time.Millisecond)
		if loops, goroutines := p.Carriers(); map[string]int{"event loop": loops, "goroutines": goroutines}[path] != 3 {
			t.Errorf("loops carry %d clients and goroutines %d; want all three on the path %q", loops, goroutines, path)
		}
		f(t, p)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		users.Wait()
		time.Sleep(time.Minute) // the servers finish their work
	})
}

// A server may be back or go on before anybody can tell; its requests are then answered.
func TestNoRequestIsCutThatIsStillAnswered(t *testing.T) {
	tests := []struct {
		name    string
		begin   func(*machine)
		verdict endpoint.Health
		lasts   time.Duration
		end     func(*machine)
	}{
		{"stopped for three seconds", func(m *machine) { m.stopped = true }, endpoint.Down, 3 * time.Second, func(m *machine) { m.stopped = false }},
		{"its cable is out for 1.5 s", func(m *machine) { m.away = true }, endpoint.Down, 1500 * time.Millisecond, func(m *machine) { m.away = false }},
		{"slow to accept", func(m *machine) { m.deaf = true }, endpoint.Draining, 20 * time.Second, func(m *machine) { m.deaf = false }},
		{"refuses while it finishes its work", func(m *machine) { m.refuses = true }, endpoint.Down, 20 * time.Second, func(m *machine) { m.refuses = false }},
		{"not ready", func(*machine) {}, endpoint.Draining, 20 * time.Second, func(*machine) {}},
		{"said to be down though it works", func(*machine) {}, endpoint.Down, 20 * time.Second, func(*machine) {}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			for _, found := range []time.Duration{0, 800, 1200, 1800, 2400} { // ms until the health checks have a verdict
				withParty(t, func(t *testing.T, p *scenario) {
					p.victim.set(tt.begin)
					time.AfterFunc(tt.lasts, func() { p.victim.set(tt.end) })
					time.Sleep(found * time.Millisecond)
					p.update(t, tt.verdict)
					time.Sleep(tt.lasts - found*time.Millisecond + 700*time.Millisecond)
					p.update(t, endpoint.Up)
					time.Sleep(10 * time.Second)
					for name, u := range map[string]*user{"talks": &p.talks, "waits for a long answer": &p.waits, "rests": &p.rests} {
						if ended, cut := u.fate(); cut {
							t.Errorf("found after %d ms: who %s was cut off at %s", found, name, ended.Format("05.000"))
						}
					}
				})
			}
		})
	}
}

// Whoever waits for a server that is gone must get away from it.
func TestADeadServerIsLeftInTime(t *testing.T) {
	for _, tt := range []struct {
		name           string
		dies           func(*machine)
		found          time.Duration // when the health checks have a verdict, which is as late as they may be
		quiet, waiting time.Duration // the longest for which those may stay
		more           int           // clients that ask often
	}{
		{"its machine is gone", func(m *machine) { m.away = true }, 1800 * time.Millisecond, 2200 * time.Millisecond, 2200 * time.Millisecond, 0},
		{"its program hangs", func(m *machine) { m.stopped = true }, 2400 * time.Millisecond, 2800 * time.Millisecond, 3500 * time.Millisecond, 2},
		{"its program hangs, and one client asks", func(m *machine) { m.stopped = true }, 2400 * time.Millisecond, 3200 * time.Millisecond, 4200 * time.Millisecond, 0},
		{"its program has ended", func(m *machine) { m.dead = true }, 1500 * time.Millisecond, 0, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withParty(t, func(t *testing.T, p *scenario) {
				for range tt.more {
					go (&user{pause: p.talks.pause}).run(p.join(t))
				}
				synctest.Wait()
				began := time.Now()
				p.victim.set(tt.dies)
				time.Sleep(tt.found)
				p.update(t, endpoint.Down)
				time.Sleep(10 * time.Second)
				for u, within := range map[*user]time.Duration{&p.rests: tt.quiet, &p.talks: tt.waiting, &p.waits: tt.waiting} {
					if ended, _ := u.fate(); ended.IsZero() || ended.Sub(began) > within {
						t.Errorf("a connection ended after %s, want at most %s", ended.Sub(began), within)
					}
				}
			})
		})
	}
}

func TestNothingEndsWhileNobodyElseIsProven(t *testing.T) {
	for name, worse := range map[string]func(*testing.T, *scenario){
		"the other is unchecked": func(t *testing.T, p *scenario) {
			table := endpoint.NewTable("node", netip.Addr{})
			if _, err := table.Replace(endpoint.Stream, []netip.AddrPort{second}); err != nil {
				t.Fatal(err)
			}
			s, err := table.Serving()
			if err != nil {
				t.Fatal(err)
			}
			update(t, p.Balancer, s)
		},
		"the other fell silent as well": func(t *testing.T, p *scenario) {
			p.other.set(func(m *machine) { m.away = true })
			p.update(t, endpoint.Down)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withParty(t, func(t *testing.T, p *scenario) {
				p.victim.set(func(m *machine) { m.away = true })
				worse(t, p)
				time.Sleep(30 * time.Second)
				for _, u := range []*user{&p.talks, &p.waits, &p.rests} {
					if ended, _ := u.fate(); !ended.IsZero() {
						t.Errorf("a connection was closed at %s", ended.Format("05.000"))
					}
				}
				p.victim.set(func(m *machine) { m.away = false })
				p.other.set(func(m *machine) { m.away = false })
				time.Sleep(time.Second)
				if _, cut := p.talks.fate(); cut {
					t.Error("cut off when the network came back")
				}
			})
		})
	}
}

// With only idle connections, only probes show that the server is back.
func TestAGapInTheNetworkCostsNoIdleConnection(t *testing.T) {
	for gap := 700 * time.Millisecond; gap <= 1500*time.Millisecond; gap += 100 * time.Millisecond {
		withParty(t, func(t *testing.T, p *scenario) {
			p.victim.set(func(m *machine) {
				m.accepted[0].Close() // of who talks
				m.accepted[1].Close() // and who waits
			})
			time.Sleep(3 * time.Second)
			p.victim.set(func(m *machine) { m.away = true })
			began := time.Now()
			time.AfterFunc(gap, func() { p.victim.set(func(m *machine) { m.away = false }) })
			time.Sleep(650 * time.Millisecond)
			p.update(t, endpoint.Down)
			time.Sleep(5 * time.Second)
			if ended, _ := p.rests.fate(); !ended.IsZero() {
				t.Errorf("closed after a gap of %s:\n%s", gap, p.events.take(began))
			}
		})
	}
}

// On a quiet node nothing shows that the server still ran when it began to work on an answer.
func TestAnAnswerThatWasSlowBeforeAStopIsWaitedFor(t *testing.T) {
	for before := 100 * time.Millisecond; before < time.Second; before += 200 * time.Millisecond {
		withParty(t, func(t *testing.T, p *scenario) {
			p.victim.set(func(m *machine) {
				for _, c := range m.accepted {
					c.Close()
				}
			})
			conn := p.join(t)
			conn.Write([]byte{0}) // answers used to come at once
			conn.Read(make([]byte, 1))
			time.Sleep(time.Second)
			slow := user{pause: 10 * time.Second, tenths: 20}
			go slow.run(conn)
			time.Sleep(before)
			p.victim.set(func(m *machine) { m.stopped = true })
			time.AfterFunc(3*time.Second, func() { p.victim.set(func(m *machine) { m.stopped = false }) })
			time.Sleep(2150 * time.Millisecond) // two checks time out
			p.update(t, endpoint.Down)
			time.Sleep(2 * time.Second)
			if _, cut := slow.fate(); cut {
				t.Errorf("a request from %s before the stop was cut", before)
			}
		})
	}
}
