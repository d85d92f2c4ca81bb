package balance

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"time"
)

// TestConfig is Config with the test hooks of settings.
type TestConfig struct {
	Name          string
	Logger        *slog.Logger
	OnDialFailure func(netip.AddrPort, error)

	Kernel kernel
	Dial   func(context.Context, netip.AddrPort) (net.Conn, error)

	StaggerDelay, HelloTimeout, ConnectTimeout, MoveTimeout, DrainTimeout time.Duration
}

// NewForTest is New with test hooks.
func NewForTest(c TestConfig) *Balancer {
	return newBalancer(settings{
		Name: c.Name, Logger: c.Logger, OnDialFailure: c.OnDialFailure,
		kernel: c.Kernel, dial: c.Dial,
		staggerDelay: c.StaggerDelay, helloTimeout: c.HelloTimeout, connectTimeout: c.ConnectTimeout,
		serverDrainTimeout: c.MoveTimeout, shutdownTimeout: c.DrainTimeout,
	})
}

// Carriers counts the registered links by data path.
func (b *Balancer) Carriers() (loops, goroutines int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.servers {
		for l := range s.links {
			if _, is := l.(*relay); !is {
				loops++
			} else {
				goroutines++
			}
		}
	}
	return loops, goroutines
}

// EndLinks returns what ends the links that the books have now, also when they have
// others by then.
func (b *Balancer) EndLinks() (end func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var all []link
	for _, s := range b.servers {
		for l := range s.links {
			all = append(all, l)
		}
	}
	return func() {
		for _, l := range all {
			l.End()
		}
	}
}

// NewClientsWait reports whether there is an outage in which enough clients search already.
func (b *Balancer) NewClientsWait() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.outage.active && len(b.outage.halfOpen) >= maxHalfOpenDials
}
