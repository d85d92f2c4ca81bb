// Package discovery keeps the merged view of the servers that a node knows, and implements
// two of its sources: the endpoint stream and the kubernetes EndpointSlice.
package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

// A View is what a node knows about all its services: the results of all sources
// and health checks, merged. Sources write to it; the hosts block, the balancer and
// the endpoint stream read from it. Safe for concurrent use.
type View struct {
	log    *slog.Logger
	filter config.AddressFilter

	mu           sync.Mutex
	tables       map[string]*endpoint.Table // guarded by mu; keys never change
	serving      map[string]endpoint.Set    // guarded by mu
	rejected     map[sourceKey]string       // guarded by mu; addresses that no server can have, and why
	unverifiable map[string]bool            // guarded by mu; services whose servers cannot be checked here
	revision     uint64                     // guarded by mu; grows when a serving set gets other addresses
	changed      chan struct{}              // guarded by mu; closed and replaced when anything is learned
}

// sourceKey identifies one source of one service's addresses.
type sourceKey struct {
	service string
	src     endpoint.Source
}

// NewView returns the node's record of each service's servers, in which address sources and health checks are merged.
func NewView(cfg config.Config, log *slog.Logger) *View {
	v := &View{
		log:          log,
		filter:       config.NewAddressFilter(cfg),
		rejected:     make(map[sourceKey]string),
		unverifiable: map[string]bool{DiscoveryService: true}, // the stream's client finds out whether a server works
		tables:       make(map[string]*endpoint.Table),
		serving:      make(map[string]endpoint.Set),
		changed:      make(chan struct{}),
	}
	for _, s := range cfg.Services {
		v.tables[s.Name] = endpoint.NewTable(cfg.Node, s.Publish.Addr())
		v.tables[s.Name].Prefer(s.Prefer)
		if slice := cfg.EndpointSlice; slice != nil && slice.Standby && slice.Service == s.Name {
			v.tables[s.Name].SetFloatingIPs(s.Addresses)
		}
	}
	v.tables[DiscoveryService] = endpoint.NewTable(cfg.Node, netip.Addr{})
	if v.filter.OneMachine {
		for _, t := range v.tables {
			t.AllowLoopback()
		}
	}
	return v
}

// SetAddresses records the server addresses that src reports for a service. An empty list is logged and otherwise
// ignored: the last good one stays. Invalid addresses are left out.
func (v *View) SetAddresses(service string, src endpoint.Source, addrs []netip.AddrPort) {
	addrs, rejected := v.filter.Filter(src, addrs)
	v.recordRejected(sourceKey{service, src}, rejected)
	v.update(service, fmt.Sprintf("source %s", src), func(t *endpoint.Table) (bool, error) {
		return t.Replace(src, addrs)
	})
}

// recordRejected records the invalid addresses in a source's latest list.
func (v *View) recordRejected(by sourceKey, rejected string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if rejected == v.rejected[by] {
		return
	}
	if rejected == "" {
		delete(v.rejected, by)
		return
	}
	v.rejected[by] = rejected
	v.log.Warn("ignoring invalid server addresses", "service", by.service, "source", by.src.String(), "addresses", rejected)
}

// DescribeRejected returns one line for each source that currently lists invalid addresses for a service.
func (v *View) DescribeRejected(service string) (lines []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for src := endpoint.Mesh; src < endpoint.Disk; src++ {
		if rejected := v.rejected[sourceKey{service, src}]; rejected != "" {
			lines = append(lines, fmt.Sprintf("%s lists %s", src, rejected))
		}
	}
	return lines
}

// RemoveSource drops the server addresses that src reported for a service, unless no other source has any.
func (v *View) RemoveSource(service string, src endpoint.Source) {
	v.update(service, fmt.Sprintf("source %s retracted", src), func(t *endpoint.Table) (bool, error) {
		return true, t.Retract(src)
	})
}

func (v *View) RecordHealth(service string, results map[netip.AddrPort]health.Result) {
	v.update(service, "health", func(t *endpoint.Table) (changed bool, err error) {
		for addr, r := range results {
			changed = t.Observe(addr, r.Health) || changed
		}
		return changed, nil
	})
}

// SetUnverifiable records whether the servers of a service cannot be checked here, because their CA is missing.
func (v *View) SetUnverifiable(service string, unverifiable bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.unverifiable[service] == unverifiable {
		return
	}
	v.unverifiable[service] = unverifiable
	close(v.changed)
	v.changed = make(chan struct{})
}

// IsTrustworthy reports whether a service's endpoints may replace those on disk and those that other nodes know: a
// server from a live source, such as gossip, has answered, or none can be checked. An isolated set never may.
func (v *View) IsTrustworthy(service string, set endpoint.Set) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return !set.Isolated() && (v.unverifiable[service] || HasHealthyLiveServer(set))
}

// update applies change to a service's endpoint table and, if it reports a change, recomputes the endpoints in use and
// notifies watchers. cause is for the log.
func (v *View) update(service, cause string, change func(*endpoint.Table) (bool, error)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t, ok := v.tables[service]
	if !ok {
		return
	}
	changed, err := change(t)
	if errors.Is(err, endpoint.ErrEmpty) {
		v.log.Debug("endpoints kept", "service", service, "reason", err)
		return
	}
	if !changed {
		return
	}
	set, err := t.Serving()
	if err != nil {
		return // nothing was ever known; there is nothing to announce
	}
	was := v.serving[service]
	v.serving[service] = set
	close(v.changed)
	v.changed = make(chan struct{})
	if was.SameAddrs(set) && was.Isolated() == set.Isolated() {
		return
	}
	v.revision++
	v.log.Info("endpoints changed", "service", service, "from", was.String(), "to", set.String(), "isolated", set.Isolated(), "cause", cause)
}

// ServingSet returns the endpoints that serve a service now; ok is false as long as there are none.
func (v *View) ServingSet(service string) (set endpoint.Set, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	set, ok = v.serving[service]
	return set, ok
}

// AllEndpoints returns every endpoint of a service, serving or not.
func (v *View) AllEndpoints(service string) []endpoint.Endpoint {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.tables[service].All()
}

// AnyUp reports whether any server of a service is known to be up.
func (v *View) AnyUp(service string) bool {
	return slices.ContainsFunc(v.AllEndpoints(service), func(e endpoint.Endpoint) bool { return e.Health == endpoint.Up })
}

// Snapshot returns every serving set, the revision they belong to, and a
// channel that is closed when they are no longer current.
func (v *View) Snapshot() (map[string]endpoint.Set, uint64, <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.serving), v.revision, v.changed
}

// Watch calls do with every state of the view, starting with the present one,
// until ctx ends. States that come and go while do runs are skipped.
func (v *View) Watch(ctx context.Context, do func(map[string]endpoint.Set)) {
	for {
		sets, _, changed := v.Snapshot()
		do(sets)
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// HasPassedCheck reports whether a server has passed a check, even if it is about to stop.
func HasPassedCheck(e endpoint.Endpoint) bool {
	return e.Health == endpoint.Up || e.Health == endpoint.Draining
}

// HasHealthyLiveServer reports whether a server from a source that tracks the control plane has passed a health check.
func HasHealthyLiveServer(set endpoint.Set) bool {
	return slices.ContainsFunc(set.Endpoints(), func(e endpoint.Endpoint) bool { return e.Live() && HasPassedCheck(e) })
}
