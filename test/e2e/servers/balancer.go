//go:build linux

package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/test/clouds/mock"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// balancers are the account's load balancers, which take their healthy targets in turn.
//
// The router translates their connections, since a proxy would have to wait for the processors while nodes boot. So a connection to a dead
// target is not tried again. Octavia would do that, and Hetzner does not say.
type balancers struct {
	Cloud
	checks  sync.WaitGroup
	applied string

	mu      sync.Mutex
	targets map[netip.AddrPort]*health
}

type health struct {
	healthy   bool
	contrary  int // checks in a row whose result is not healthy's
	nextCheck time.Time
}

// sync keeps the router's rules current, and starts the health checks that are due.
func (b *balancers) sync(ctx context.Context) (err error) {
	listeners := b.Account.Network().Listeners
	b.mu.Lock()
	defer b.mu.Unlock()
	if rules := b.ruleset(listeners); rules != b.applied {
		for _, l := range listeners {
			err = errors.Join(err, vpc.Claim(l.Private), vpc.Claim(l.Public))
		}
		b.applied, err = rules, errors.Join(err, b.Network.Nft(ctx, rules))
	}
	for _, l := range listeners {
		for _, t := range l.Targets {
			h := cmp.Or(b.targets[t.AddrPort], &health{})
			if b.targets[t.AddrPort] = h; time.Now().After(h.nextCheck) {
				h.nextCheck = time.Now().Add(l.Check.Interval)
				b.checks.Go(func() { b.check(ctx, l, t.AddrPort) })
			}
		}
	}
	return err
}

// ruleset lets the operator, at the gateway, reach only the public addresses. A listener without a target refuses connections.
func (b *balancers) ruleset(listeners []mock.Listener) string {
	var destination, source strings.Builder
	for _, l := range listeners {
		listener := fmt.Sprintf("meta l4proto tcp ct original ip daddr {%s, %s} ct original proto-dst %d", l.Private, l.Public, l.Port)
		next := slices.DeleteFunc(slices.Clone(l.Targets), func(t mock.Target) bool {
			return t.Draining || !cmp.Or(b.targets[t.AddrPort], &health{}).healthy
		})
		fmt.Fprintf(&destination, "ip saddr %s ip daddr %s drop\n", vpc.Gateway, l.Private)
		for i, t := range next { // each takes an equal share of what those before it have left
			fmt.Fprintf(&destination, "%s numgen inc mod %d 0 dnat to %s\n", listener, len(next)-i, t.AddrPort)
		}
		fmt.Fprintf(&source, "%s ct status dnat snat to %s\n", listener, l.Private)
	}
	return fmt.Sprintf(`add table ip balancers
delete table ip balancers
table ip balancers {
chain from_servers { type nat hook prerouting priority -100;
%[1]s}
chain from_router { type nat hook output priority -100;
%[1]s}
chain to_targets { type nat hook postrouting priority 100;
%[2]s}
}
`, destination.String(), source.String())
}

func (b *balancers) check(ctx context.Context, l mock.Listener, target netip.AddrPort) {
	dialer := net.Dialer{Timeout: l.Check.Timeout, LocalAddr: &net.TCPAddr{IP: l.Private.AsSlice()}}
	conn, err := dialer.DialContext(ctx, "tcp", target.String())
	passed, threshold := err == nil, l.Check.Fall
	if passed {
		conn.Close()
		threshold = l.Check.Rise
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	h := b.targets[target]
	if h.contrary++; passed == h.healthy {
		h.contrary = 0
	}
	if h.contrary >= threshold {
		h.healthy, h.contrary = passed, 0
		b.SetHealth(target, passed)
		b.Network.Log.Printf("target %s: healthy is %t", target, passed)
	}
}
