package mock

import (
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/lists"
)

// This file is for those who boot an account's machines: what the cloud would do with their packets, and what it tells them about themselves.
// Only Hetzner and OpenStack have it.

// A bootableVendor is a vendor whose machines can be real.
type bootableVendor interface {
	listeners() []Listener
	ports() []Port
	// metadata returns the documents of the metadata service by path.
	metadata(m Machine) map[string]string
	volumeIDs() []string
}

// A Listener is one port of a load balancer, which is a TCP proxy.
type Listener struct {
	// Private is also the source of its connections.
	Private, Public netip.Addr
	Port            uint16
	Targets         []Target
	Check           HealthCheck
}

// A Target is a backend of a [Listener].
type Target struct {
	netip.AddrPort
	// Draining targets get no new connections.
	Draining bool
}

// A HealthCheck opens a TCP connection. A target's health changes after Rise successes or Fall failures in a row.
type HealthCheck struct {
	Interval, Timeout time.Duration
	Rise, Fall        int
}

// A Port is a machine's interface in the private network. It admits only what one of its rules does.
type Port struct {
	Addr  netip.Addr
	Rules []Rule
}

// A Rule admits packets.
type Rule struct {
	Protocol    string // a name or a number; empty for all
	First, Last int    // ports; 0 for all
	Sources     []netip.Prefix
}

// Network is an account's network at one moment.
type Network struct {
	Listeners []Listener
	Ports     []Port
	// Volumes are IDs.
	Volumes []string
}

// Network returns the account's network.
func (a *Account) Network() Network {
	a.mu.Lock()
	defer a.mu.Unlock()
	v := a.vendor.(bootableVendor)
	return Network{v.listeners(), v.ports(), v.volumeIDs()}
}

// Metadata returns what the metadata service answers the machine with an address.
func (a *Account) Metadata(from netip.Addr, path string) (document string, found bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m, runs := lists.Find(a.running, func(m Machine) bool { return m.Addr == from }); runs {
		document, found = a.vendor.(bootableVendor).metadata(m)[path]
	}
	return document, found
}

// SetHealth records the result of a target's health checks.
func (a *Account) SetHealth(target netip.AddrPort, healthy bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.health[target] = healthy
}

// isTargetHealthy reports whether a target passes its health checks, or is a machine that has joined.
func (a *Account) isTargetHealthy(target netip.AddrPort) bool {
	return a.health[target] || a.isHealthy(target.Addr().String())
}

func (c collections) volumeIDs() []string {
	return lists.Map(c["volumes"], func(o object) string { return o.text("id") })
}

func (o object) number(key string) int { return atoi(o.text(key)) }

func (o object) seconds(key string) time.Duration { return time.Duration(o.number(key)) * time.Second }

// addr returns the zero address for a field that is missing.
func (o object) addr(key string) netip.Addr {
	addr, _ := netip.ParseAddr(o.text(key))
	return addr
}
