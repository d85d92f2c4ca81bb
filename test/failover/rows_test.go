//go:build binaries && full

package failover

import (
	"net/netip"
	"syscall"
	"time"
)

// row is one fault.
type row struct {
	name  string
	fault func(w *testbed)
	undo  func(w *testbed)
	// back ends the total outage; nil without one.
	back func(w *testbed)
	// totalOutage is the length of the total outage; 0 means totalOutage.
	totalOutage time.Duration
	// lasts is how long a fault lasts that ends by itself: nothing can work again before.
	lasts time.Duration
	// ends is for a server that shuts down in order: it ends after orderly.
	ends func(w *testbed)
	// answers says that the server answers whatever it was asked, if in the end: new connections count during the fault.
	answers bool
	// dead is how many servers, from the first, answer nothing any more.
	dead int
	// killsAgent says that all connections end with muster-agent.
	killsAgent bool
	// alone says that HAProxy cannot take part: its list of servers is fixed.
	alone bool
	// silent says that nothing tells a balancer of the fault, or of its end: it has to ask.
	silent bool
}

// rounds returns how often the fault has to be played for a median that the next run confirms.
func (r row) rounds() int {
	if r.silent {
		return 7
	}
	return 1
}

func rows() []row {
	victim := func(w *testbed) *machine { return w.servers[0] }
	simple := func(name string, on func(*mode, bool)) row {
		return row{
			name:    name,
			fault:   func(w *testbed) { victim(w).set(func(m *mode) { on(m, true) }) },
			undo:    func(w *testbed) { victim(w).set(func(m *mode) { on(m, false) }) },
			answers: true,
		}
	}
	ending := func(name string, on func(*mode, bool)) row {
		r := simple(name, on)
		r.dead = 1
		r.ends = func(w *testbed) { victim(w).kill() }
		r.undo = func(w *testbed) {
			on(&victim(w).mode, false)
			victim(w).start()
		}
		return r
	}
	return []row{
		{
			name:  "crash",
			dead:  1,
			fault: func(w *testbed) { victim(w).kill() },
			undo:  func(w *testbed) { victim(w).start() },
		},
		{
			name:   "stopped",
			silent: true,
			dead:   1,
			fault:  func(w *testbed) { victim(w).signal(syscall.SIGSTOP) },
			undo:   func(w *testbed) { victim(w).signal(syscall.SIGCONT) },
		},
		{
			name:   "cable-pulled",
			silent: true,
			dead:   1,
			fault:  func(w *testbed) { w.cut(victim(w).Name) },
			undo:   func(w *testbed) { w.restore(victim(w).Name) },
		},
		{
			name:   "one-way-to-server",
			silent: true,
			dead:   1,
			fault:  func(w *testbed) { w.blackhole(w.worker, victim(w).IPv4) },
			undo:   func(w *testbed) { w.clearNeighbour(w.worker, victim(w).IPv4) },
		},
		{
			name:   "one-way-from-server",
			silent: true,
			dead:   1,
			fault:  func(w *testbed) { w.blackhole(victim(w).Node, w.worker.IPv4) },
			undo:   func(w *testbed) { w.clearNeighbour(victim(w).Node, w.worker.IPv4) },
		},
		simple("reject", func(m *mode, on bool) { m.Refuse = on }),
		simple("slow-accept", func(m *mode, on bool) { m.SlowAccept = on }),
		simple("tls-broken", func(m *mode, on bool) { m.BrokenTLS = on }),
		simple("readyz-503", func(m *mode, on bool) { m.NotReady = on }),
		{
			name:   "stopped-for-3s",
			silent: true,
			fault: func(w *testbed) {
				victim(w).signal(syscall.SIGSTOP)
				time.Sleep(3 * time.Second)
				victim(w).signal(syscall.SIGCONT)
			},
			undo:    func(*testbed) {},
			lasts:   3 * time.Second,
			answers: true,
		},
		{
			name:   "cable-out-for-1.5s",
			silent: true,
			fault: func(w *testbed) {
				w.cut(victim(w).Name)
				time.Sleep(1500 * time.Millisecond)
				w.restore(victim(w).Name)
			},
			undo:    func(*testbed) {},
			lasts:   1500 * time.Millisecond,
			answers: true,
		},
		ending("orderly-shutdown", func(m *mode, on bool) { m.Ending = on }),
		// As without --shutdown-delay-duration: the listener is closed at once.
		ending("orderly-without-delay", func(m *mode, on bool) { m.Ending, m.Refuse = on, on }),
		{
			name: "k3s-10240-all-checks-fail",
			fault: func(w *testbed) {
				for _, m := range w.servers[:3] {
					m.set(func(m *mode) { m.SlowReady = true })
				}
			},
			undo: func(w *testbed) {
				for _, m := range w.servers[:3] {
					m.set(func(m *mode) { m.SlowReady = false })
				}
			},
		},
		{
			// Two dead at once, as when a rack goes: kubespray#5663.
			name:   "kubespray-5663-two-of-three-dead",
			silent: true,
			dead:   2,
			fault: func(w *testbed) {
				w.cut(w.servers[0].Name)
				w.servers[1].kill()
			},
			undo: func(w *testbed) {
				w.restore(w.servers[0].Name)
				w.servers[1].start()
			},
		},
		{
			name:  "list-replaced-wholesale",
			dead:  3,
			alone: true,
			fault: func(w *testbed) {
				for _, m := range w.servers {
					m.set(func(m *mode) { m.Slice = w.addrs(w.servers[3:6]) })
				}
				for _, m := range w.servers[:3] {
					m.kill() // faster than agents learn: rke2#6208
				}
			},
			undo: func(w *testbed) {
				for _, m := range w.servers[:3] {
					m.start()
				}
				for _, m := range w.servers {
					m.set(func(m *mode) { m.Slice = w.addrs(w.servers[:3]) })
				}
			},
		},
		{
			name:   "total-all-down-then-one-up",
			silent: true,
			dead:   3,
			fault:  func(w *testbed) { killAtOnce(w.servers[:3]) },
			back:   func(w *testbed) { w.servers[1].start() },
			undo: func(w *testbed) {
				w.servers[0].start()
				w.servers[2].start()
			},
		},
		{
			// The kernel resolves a lost neighbour once a second, which no balancer can
			// influence: the neighbour entries are permanent here.
			name:   "total-loss-for-10s",
			silent: true,
			fault: func(w *testbed) {
				w.pinNeighbours(w.servers[:3])
				w.cut(w.worker.Name)
			},
			back: func(w *testbed) { w.restore(w.worker.Name) },
			undo: func(w *testbed) { w.unpinNeighbours(w.servers[:3]) },
		},
		{
			// Talos's balancer fails with "no upstreams" once all scores are bad.
			name:   "total-all-stopped-then-one-goes-on",
			silent: true,
			dead:   2,
			fault: func(w *testbed) {
				for _, m := range w.servers[:3] {
					m.signal(syscall.SIGSTOP)
				}
			},
			back: func(w *testbed) { w.servers[2].signal(syscall.SIGCONT) },
			undo: func(w *testbed) {
				w.servers[0].signal(syscall.SIGCONT)
				w.servers[1].signal(syscall.SIGCONT)
			},
		},
		{
			// The configured address is dead; the disk has better ones.
			name:       "total-rke2-5364-restart-with-a-dead-boot-address",
			killsAgent: true,
			alone:      true,
			fault: func(w *testbed) {
				w.servers[0].kill()
				if err := w.running.Kill(); err != nil {
					w.t.Fatal(err)
				}
				<-w.running.Exited()
			},
			back:        func(w *testbed) { w.startAgent(w.config([]netip.AddrPort{w.servers[0].addr()}, nil)) },
			totalOutage: restart,
			undo:        func(w *testbed) { w.servers[0].start() },
		},
		{
			// Every control-plane node was replaced while the worker was off: only the
			// load balancer's address is still valid.
			name:       "total-all-replaced-while-off",
			killsAgent: true,
			alone:      true,
			fault: func(w *testbed) {
				if err := w.running.Kill(); err != nil {
					w.t.Fatal(err)
				}
				<-w.running.Exited()
				for _, m := range w.servers {
					m.set(func(m *mode) { m.Slice = w.addrs(w.servers[4:6]) })
				}
				for _, m := range w.servers[:3] {
					m.kill()
				}
			},
			back: func(w *testbed) {
				w.startAgent(w.config(w.addrs(w.servers[:3]), []netip.AddrPort{w.servers[3].addr()}))
			},
			totalOutage: restart,
			undo: func(w *testbed) {
				for _, m := range w.servers[:3] {
					m.start()
				}
				for _, m := range w.servers {
					m.set(func(m *mode) { m.Slice = w.addrs(w.servers[:3]) })
				}
			},
		},
	}
}
