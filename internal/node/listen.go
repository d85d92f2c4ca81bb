package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/timing"
)

// listeners are the sockets that a node opened at startup; nil where an address is in use. withSocket opens those
// later.
type listeners struct {
	status    []net.Listener // in the order of splitStatusByListener
	discovery net.Listener

	mu      sync.Mutex
	balance map[string]net.Listener // by service; guarded by mu once the daemon runs
}

// discoveryCondition names the worker-facing API among the node's conditions.
const discoveryCondition = "discovery.listen"

// listen opens the status, discovery and local balancer sockets that it can. A failure is fatal only for a balancer of
// a node that maintains no hosts file.
func (n *Node) listen() (l *listeners, err error) {
	l = &listeners{balance: make(map[string]net.Listener)}
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	// First, because the rest may need an address that a balancer had before.
	n.claimInheritedListeners(l)
	for _, at := range splitStatusByListener(n.cfg.Status) {
		ln, err := openStatus(at)
		n.conditions.set(statusConditionName(at), err)
		l.status = append(l.status, ln)
	}
	if d := n.cfg.Discovery; d != nil && !d.Listen.IsZero() {
		l.discovery, err = listenDiscovery(d)
		n.conditions.set(discoveryCondition, err)
	}
	for _, s := range n.cfg.Services {
		if s.Balance.IsZero() || l.balance[s.Name] != nil {
			continue
		}
		ln, err := listenForLocalBalancer(s)
		if err != nil && n.cfg.Hosts.Disabled {
			return l, fmt.Errorf("local balancer for %s: %w", s.Name, err)
		}
		n.conditions.set(balancerConditionName(s), err)
		if err == nil {
			l.balance[s.Name] = ln
		}
	}
	n.storeListenersForRestart(l)
	return l, nil
}

func listenDiscovery(d *config.Discovery) (net.Listener, error) {
	return net.Listen("tcp", d.Listen.String())
}

// balancerConditionName returns the name under which the status report lists a failure of the service's balancer.
func balancerConditionName(s config.Service) string { return "local balancer for " + s.Name }

func listenForLocalBalancer(s config.Service) (net.Listener, error) {
	// The balancer's clients are on this machine: keep-alive and multipath TCP would
	// cost each connection system calls for nothing.
	local := net.ListenConfig{KeepAlive: -1}
	local.SetMultipathTCP(false)
	return local.Listen(context.Background(), "tcp", s.Balance.String())
}

// A socket is a listening socket of a component of the node.
type socket struct {
	condition string       // its name among the node's conditions
	ln        net.Listener // nil where its address was in use
	open      func() (net.Listener, error)
}

// listenRetryInterval is the time between two attempts to listen on an address that is in use.
const listenRetryInterval = time.Second

// withSocket runs use as soon as the socket can be opened. Any process may take a port above 1023, which must affect
// only what is served on that port. note receives the error of each attempt, or nil.
func withSocket(ctx context.Context, s socket, note func(part string, err error), use func(net.Listener) error) error {
	for s.ln == nil {
		if timing.Sleep(ctx, listenRetryInterval) != nil {
			return nil
		}
		ln, err := s.open()
		note(s.condition, err)
		if err == nil {
			s.ln = ln
		}
	}
	return use(s.ln)
}

// runBalancer runs the balancer of a service.
func (n *Node) runBalancer(ctx context.Context, s *service, l *listeners) error {
	l.mu.Lock()
	at := socket{balancerConditionName(s.cfg), l.balance[s.cfg.Name], func() (net.Listener, error) { return listenForLocalBalancer(s.cfg) }}
	l.mu.Unlock()
	late := at.ln == nil
	return withSocket(ctx, at, n.conditions.set, func(ln net.Listener) error {
		if late {
			l.mu.Lock()
			l.balance[s.cfg.Name] = ln
			n.storeListenersForRestart(l)
			l.mu.Unlock()
		}
		return s.balancer.Run(ctx, ln)
	})
}

// claimInheritedListeners gives the balancers the sockets inherited from the previous process. The others are closed
// and removed from the file descriptor store, since they keep their addresses in use.
func (n *Node) claimInheritedListeners(l *listeners) {
	stray := slices.Clone(n.opts.InheritedListeners)
	for _, s := range n.cfg.Services {
		if s.Balance.IsZero() {
			continue
		}
		i := slices.IndexFunc(stray, func(ln net.Listener) bool { return listensAt(ln, s.Balance.AddrPort) })
		if i >= 0 {
			l.balance[s.Name] = stray[i]
			stray = slices.Delete(stray, i, i+1)
		}
	}
	if len(stray) > 0 {
		closeAll(stray)
		n.storeListenersForRestart(l)
	}
}

// listensAt reports whether ln is a TCP socket at addr, however an IPv4 address is
// written in it.
func listensAt(ln net.Listener, addr netip.AddrPort) bool {
	tcp, ok := ln.Addr().(*net.TCPAddr)
	return ok && tcp.Port == int(addr.Port()) && tcp.AddrPort().Addr().Unmap() == addr.Addr().Unmap()
}

func (n *Node) storeListenersForRestart(l *listeners) {
	if err := n.opts.StoreListeners(slices.Collect(maps.Values(l.balance))); err != nil {
		n.log.Warn("client connections will be refused while the daemon restarts", "err", err)
	}
}

func (l *listeners) close() {
	closeAll(append(l.status, l.discovery))
	closeAll(slices.Collect(maps.Values(l.balance)))
}

func closeAll(all []net.Listener) {
	for _, ln := range all {
		if ln != nil {
			ln.Close()
		}
	}
}

// splitStatusByListener returns one Status for the TCP address of s and one for its Unix socket, each only if set.
func splitStatusByListener(s config.Status) (all []config.Status) {
	if !s.Listen.IsZero() {
		all = append(all, config.Status{Listen: s.Listen})
	}
	if s.Socket != "" {
		all = append(all, config.Status{Socket: s.Socket})
	}
	return all
}

// statusConditionName returns the name under which a failure to listen on s's socket or TCP address is reported.
func statusConditionName(s config.Status) string {
	if s.Socket != "" {
		return "status.socket"
	}
	return "status.listen"
}

// openStatus listens on the status endpoint's Unix socket if s has one, and otherwise on its TCP address.
func openStatus(s config.Status) (net.Listener, error) {
	if s.Socket != "" {
		return listenUnix(s.Socket)
	}
	return net.Listen("tcp", s.Listen.String())
}

// reopenableStatusSocket pairs the status listener ln, nil if it could not be opened, with a function to retry.
func reopenableStatusSocket(at config.Status, ln net.Listener) socket {
	return socket{statusConditionName(at), ln, func() (net.Listener, error) { return openStatus(at) }}
}

// ListenAndServeStatus serves a daemon's status and metrics on the TCP address and Unix socket of s until ctx ends. One
// that is in use is retried until it is free: the status must not cost the node its daemon. note receives each
// attempt's error or nil, with the name of the setting, and may be called by several goroutines.
func ListenAndServeStatus(ctx context.Context, s config.Status, note func(part string, err error), report func() status.Report) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, at := range splitStatusByListener(s) {
		ln, err := openStatus(at)
		note(statusConditionName(at), err)
		g.Go(func() error {
			return withSocket(ctx, reopenableStatusSocket(at, ln), note, func(ln net.Listener) error {
				return status.ServeStatus(ctx, ln, report, status.NewRegistry(report))
			})
		})
	}
	return g.Wait()
}

// listenUnix takes the path from a predecessor that died without removing it,
// but not from one that still answers.
func listenUnix(path string) (net.Listener, error) {
	if conn, err := net.DialTimeout("unix", path, time.Second); err == nil {
		conn.Close()
		return nil, fmt.Errorf("%s: another process is listening on this socket", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		ln.Close()
		return nil, err
	}
	return ln, nil
}
