package balance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/node/balance/socket"
)

// Run accepts clients on ln until ctx ends. It then closes ln, gives up dials,
// lets open connections go on for 500 ms, closes them and returns nil,
// all its goroutines ended. If ln is closed by somebody else it ends in the
// same way with an error; no other failure to accept ends it. Several listeners
// of one balancer, such as 127.0.0.1 and ::1, are one Run each. On Linux Run takes
// a TCP listener over, and nobody else may close it.
func (b *Balancer) Run(ctx context.Context, ln net.Listener) error {
	if tcp, ok := ln.Addr().(*net.TCPAddr); ok {
		addr := netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
		b.trackListenAddr(addr, true)
		defer b.trackListenAddr(addr, false)
	}
	stopClosing := context.AfterFunc(ctx, func() { ln.Close() })
	defer stopClosing()
	dials, giveUp := context.WithCancel(ctx)
	defer giveUp()

	var clients sync.WaitGroup
	clients.Go(func() { b.runDrainLoop(dials) })
	f := new(frontend)
	loops, err := b.newLoops(dials, ln, f, clients.Go)
	if err != nil {
		b.cfg.Logger.Warn("cannot start the event loop; using two goroutines per client", "listener", ln.Addr(), "error", err)
	}
	if loops != nil {
		err = b.runLoops(ctx, loops, clients.Go)
	} else {
		err = b.accept(ctx, ln, func(client net.Conn) {
			clients.Go(func() { b.handle(dials, f, client) })
		})
	}
	ln.Close()
	giveUp()
	grace := time.AfterFunc(b.cfg.shutdownTimeout, func() { b.closeAllConnections(f) })
	defer grace.Stop()
	clients.Wait()
	return err
}

// runLoops runs loops until ctx ends or one of them fails.
func (b *Balancer) runLoops(ctx context.Context, loops []*loop, start func(func())) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	failed := make(chan error, len(loops))
	for _, l := range loops {
		start(func() {
			b.setRunning(l, true)
			defer b.setRunning(l, false)
			if err := l.Run(ctx); err != nil {
				failed <- fmt.Errorf("balancer %q: %w", b.cfg.Name, err)
			}
		})
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
	}
}

// setRunning adds an event loop to those that are woken when an outage ends, or removes it.
func (b *Balancer) setRunning(l *loop, running bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if running {
		b.loops[l] = struct{}{}
	} else {
		delete(b.loops, l)
	}
}

// frontend is one listener's side of the balancer: each link belongs to one.
type frontend struct {
	closing atomic.Bool // links that are made from now on end at once
}

// closeAllConnections closes the client connections of one listener, including those still being set up.
func (b *Balancer) closeAllConnections(f *frontend) {
	f.closing.Store(true)
	var all []link
	b.mu.Lock()
	for _, s := range b.servers {
		for l, owner := range s.links {
			if owner == f {
				all = append(all, l)
			}
		}
	}
	b.mu.Unlock()
	for _, l := range all {
		l.End()
	}
}

func (b *Balancer) trackListenAddr(addr netip.AddrPort, listening bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if listening {
		b.listenAddrs[addr] = true
	} else {
		delete(b.listenAddrs, addr)
	}
}

// accept calls handle for each client until ctx ends or ln is closed.
func (b *Balancer) accept(ctx context.Context, ln net.Listener, handle func(net.Conn)) error {
	var wait time.Duration
	for {
		client, err := ln.Accept()
		if err == nil {
			wait = 0
			handle(client)
			continue
		}
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("balancer %q: listener %s: %w", b.cfg.Name, ln.Addr(), err)
		}
		if wait == 0 {
			b.cfg.Logger.Warn("cannot accept a connection; retrying", "listener", ln.Addr(), "error", err)
		}
		wait = socket.AcceptBackoff(wait)
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
}

// handle reads a new client's first bytes, normally a TLS ClientHello, and proxies it to a server.
func (b *Balancer) handle(dials context.Context, f *frontend, client net.Conn) {
	b.accepted.Add(1)
	o, err := readOpening(client, b.cfg.helloTimeout)
	if err != nil {
		client.Close()
		return
	}
	b.serve(dials, pendingClient{frontend: f, conn: client, opening: o})
}

// serve finds a server for a client, unless dials ends before, and carries their data.
func (b *Balancer) serve(dials context.Context, c pendingClient) {
	s, r, err := b.connect(dials, c)
	if err != nil {
		if dials.Err() == nil {
			b.failed.Add(1)
		}
		b.cfg.Logger.Debug("client reset", "client", c.conn.RemoteAddr(), "reason", err)
		resetConn(c.conn)
		return
	}
	b.cfg.Logger.Debug("client connected", "client", c.conn.RemoteAddr(), "server", s.addr)
	b.runRelay(s, r)
}

// runRelay copies data between a client and s until both are done, and then unregisters r, which must be in s.links.
func (b *Balancer) runRelay(s *server, r *relay) {
	defer b.removeConnection(s, r)
	if r.frontend.closing.Load() {
		r.End()
	}
	tuning := time.AfterFunc(socket.TuneAfter, func() {
		if err := socket.Tune(r.server); err != nil {
			b.cfg.Logger.Debug("cannot set socket options", "server", s.addr, "error", err)
		}
	})
	defer tuning.Stop()
	t := r.traffic
	r.run(
		meter{func() { t.FromClient(b.clock(time.Now())) }, func(n uint64) { s.bytesIn.Add(n) }},
		meter{func() {
			t.Delivering.Store(true)
			t.FromServer(b.clock(time.Now()))
		}, func(n uint64) {
			t.Delivering.Store(false)
			s.bytesOut.Add(n)
		}})
}
