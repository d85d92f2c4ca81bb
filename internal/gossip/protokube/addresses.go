package protokube

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/status"
)

// An addressTable turns the records of a mesh into the entries of the hosts block. A name keeps its addresses in the
// hosts file until a record with others is accepted: a missing record does not mean that there are no servers. Names
// that are not in the file either start with the last accepted addresses, which are saved on disk. Safe for concurrent
// use.
type addressTable struct {
	policy       legacy.Policy
	publish      []Publication
	node         string
	hostsFile    string
	log          *slog.Logger
	keepsOmitted bool // set before it is shared, where servers can be checked

	mu                 sync.Mutex
	accepted           legacy.LastGood            // guarded by mu; from received records
	tables             map[string]*endpoint.Table // guarded by mu; by name, for this node's own order
	omitted            []omittedServer            // guarded by mu; each has a check running
	dropped            map[string]bool            // guarded by mu; names to remove from the hosts file
	acceptedFromFuture map[legacy.Key]string      // guarded by mu; accepted because no other address is known, with the reason to refuse them
	refused            map[string]uint64          // guarded by mu; refusals since the start, by reason
	records            int                        // guarded by mu
	future             bool                       // guarded by mu; the last update refused a record as from the future
	logged             map[string]string          // guarded by mu; refusals that were logged, by key
	changed            chan struct{}              // guarded by mu; closed and replaced when accepted changes
}

// newAddressTable loads the addresses in the hosts file, and for other names the saved addresses. A damaged file is
// reported and otherwise ignored: the mesh will provide them.
func newAddressTable(cfg Config, log *slog.Logger) *addressTable {
	t := &addressTable{
		policy:             cfg.policy(),
		publish:            cfg.Publish,
		node:               cfg.Node,
		hostsFile:          cfg.HostsFile,
		log:                log,
		accepted:           make(legacy.LastGood),
		tables:             make(map[string]*endpoint.Table),
		dropped:            make(map[string]bool),
		acceptedFromFuture: make(map[legacy.Key]string),
		refused:            make(map[string]uint64),
		logged:             make(map[string]string),
		changed:            make(chan struct{}),
	}
	t.loadHostsBlock()
	saved, err := readSaved(cfg.savedAddressesPath())
	if err != nil {
		log.Error("starting without the saved addresses", "err", err)
	}
	// Judged again, because names and networks may have changed. Saved entries carry no version: the clock may be
	// wrong this early.
	_, remembered := t.policy.Evaluate(nil, saved.entries, time.Now())
	for name, addrs := range remembered.Hosts() {
		if len(t.table(name).All()) == 0 {
			t.setFallbackAddrs(name, addrs)
			log.Warn("the name is missing from the hosts file; starting with its saved addresses", "name", name, "addresses", legacy.FormatAddrs(addrs), "at", saved.at)
		}
	}
	return t
}

// loadHostsBlock adopts the addresses in the hosts block, for names without an accepted record. An unreadable file
// changes nothing; the hosts.Keeper reports it. The caller holds mu, or has not shared t yet.
func (t *addressTable) loadHostsBlock() {
	content, err := os.ReadFile(t.hostsFile)
	if err != nil {
		return
	}
	heard := t.accepted.Hosts()
	inFile := make(map[string][]netip.Addr)
	for _, e := range hosts.BlockEntries(content) {
		for _, name := range e.Names {
			name = strings.ToLower(name)
			// One entry that cannot be written would keep all others from the file.
			_, _, err := hosts.Render(nil, []hosts.Entry{{Addr: e.Addr, Names: []string{name}}})
			if err == nil && len(heard[name]) == 0 && !t.dropped[name] {
				inFile[name] = append(inFile[name], e.Addr)
			}
		}
	}
	for name, addrs := range inFile {
		// Loopback is muster-agent's node-local balancer, which is gone when that process ends.
		if lasting := slices.DeleteFunc(slices.Clone(addrs), netip.Addr.IsLoopback); len(lasting) > 0 {
			t.setFallbackAddrs(name, lasting)
		} else if len(t.table(name).All()) == 0 {
			t.setFallbackAddrs(name, addrs)
		}
	}
}

// table returns the endpoints of a name. The caller holds mu, or has not shared t yet.
func (t *addressTable) table(name string) *endpoint.Table {
	if t.tables[name] == nil {
		var own netip.Addr
		for _, p := range t.publish {
			if p.Name == name {
				own = p.Addr.Addr()
			}
		}
		t.tables[name] = endpoint.NewTable(t.node, own)
	}
	return t.tables[name]
}

// setAddrs sets the addresses of a name, as learned from a source. The caller holds mu, or has not shared t yet.
func (t *addressTable) setAddrs(name string, src endpoint.Source, addrs []netip.Addr) {
	port, _ := defaultPort(name) // records carry none
	for _, p := range t.publish {
		if p.Name == name {
			port = p.Addr.Port()
		}
	}
	ports := lists.Map(addrs, func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, port) })
	// It fails only for an empty list, which changes nothing.
	_, _ = t.table(name).Replace(src, ports)
}

// setFallbackAddrs sets the addresses that a DNS name has until a gossip record for it is accepted.
func (t *addressTable) setFallbackAddrs(name string, addrs []netip.Addr) {
	t.setAddrs(name, endpoint.Disk, addrs)
}

// fallBackToOwnServer uses this node's own server for a name without any known address.
func (t *addressTable) fallBackToOwnServer(name string, addr netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.table(name).All()) > 0 {
		return
	}
	t.setFallbackAddrs(name, []netip.Addr{addr})
	t.notifyChanged()
}

// notifyChanged wakes the waiters for a change. The caller holds mu.
func (t *addressTable) notifyChanged() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// update evaluates the mesh's current records and adopts the accepted addresses. It returns the newly omitted servers,
// which the caller must watch.
func (t *addressTable) update(entries []legacy.Entry, now time.Time) (omitted []omittedServer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	verdicts, after := t.policy.Evaluate(t.accepted, entries, now)
	after = t.acceptFutureRecords(entries, verdicts, after, now)
	t.records = len(entries)
	t.future = slices.ContainsFunc(verdicts, func(v legacy.Verdict) bool { return refusalReason(v) == refusedFuture })
	for _, v := range verdicts {
		t.logRefusal(v)
	}
	was := t.accepted.Hosts()
	t.accepted = after
	is := after.Hosts()
	changed := false
	for name := range was {
		if is[name] == nil { // withdrawn, and evicted at the limit of names
			changed = true
			delete(t.tables, name)
			t.dropped[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(is)) {
		if slices.Equal(was[name], is[name]) {
			continue
		}
		changed = true
		delete(t.dropped, name)
		from := lists.Map(t.table(name).All(), func(e endpoint.Endpoint) netip.Addr { return e.Addr.Addr() })
		if from, to := legacy.FormatAddrs(from), legacy.FormatAddrs(is[name]); from != to {
			t.log.Info("addresses changed", "name", name, "from", from, "to", to)
		}
		omitted = append(omitted, t.retainOmitted(name, is[name])...)
		t.setAddrs(name, endpoint.Mesh, is[name])
		// Replaced, so that it is not the last source.
		_ = t.table(name).Retract(endpoint.Disk)
	}
	if changed {
		t.notifyChanged()
	}
	return omitted
}

// hasFutureRecords reports whether a later update may accept more of the same records.
func (t *addressTable) hasFutureRecords() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.future
}

// acceptedRecords returns the values of the accepted records by key, and a channel that is closed when they may have changed.
func (t *addressTable) acceptedRecords() (map[string]string, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	records := make(map[string]string, len(t.accepted))
	for key, good := range t.accepted {
		records[key.String()] = legacy.FormatAddrs(good.Addrs)
	}
	return records, t.changed
}

// acceptFutureRecords accepts records that were refused as from the future, for required names without any other
// address: more likely this node's clock is behind. The caller holds mu.
func (t *addressTable) acceptFutureRecords(entries []legacy.Entry, verdicts []legacy.Verdict, after legacy.LastGood, now time.Time) legacy.LastGood {
	for i, v := range verdicts {
		key := legacy.Key{Zone: legacy.Zone, Type: v.Type, Name: v.Name}
		_, before := t.acceptedFromFuture[key]
		if v.Accepted || refusalReason(v) != refusedFuture {
			delete(t.acceptedFromFuture, key)
			continue
		}
		if !slices.Contains(t.policy.Names, v.Name) || !before && len(t.table(v.Name).All()) > 0 {
			continue
		}
		e := entries[i]
		e.Version = 0
		_, found := t.policy.Evaluate(nil, []legacy.Entry{e}, now)
		good, ok := found[key]
		if !ok {
			continue
		}
		after[key] = good
		if !before {
			t.log.Warn("accepting a record from the future because no other address is known; this node's clock may be behind", "key", v.Key, "why", v.Why)
		}
		t.acceptedFromFuture[key] = v.Why
	}
	return after
}

const (
	refusedFuture  = "from the future"
	refusedOutside = "outside the networks"
)

// refusalReason returns a short category of why a gossip record was rejected, for metrics.
func refusalReason(v legacy.Verdict) string {
	switch {
	case v.Why == "withdrawn" || v.Why == "empty":
		return v.Why
	case strings.Contains(v.Why, "version"):
		return refusedFuture
	case strings.Contains(v.Why, "belong"):
		return "not a name of the cluster"
	case strings.Contains(v.Why, "outside the cluster's networks"):
		return refusedOutside
	}
	return "malformed"
}

// logRefusal counts and logs each refusal once. Withdrawals and other names are normal, and logged at debug level.
// The caller holds mu.
func (t *addressTable) logRefusal(v legacy.Verdict) {
	before, known := t.logged[v.Key]
	// Not the whole text: how far ahead a record is changes every second.
	what := fmt.Sprintf("%s, version %d", refusalReason(v), v.Version)
	switch {
	case v.Why == "" || v.Key == legacy.MarkerKey:
		delete(t.logged, v.Key)
		return
	case known && before == what, !known && len(t.logged) == maxLogged:
		return
	}
	t.logged[v.Key] = what
	if !v.Accepted {
		t.refused[refusalReason(v)]++
	}
	level := slog.LevelWarn
	if r := refusalReason(v); !v.Accepted && (r == "withdrawn" || r == "not a name of the cluster") {
		level = slog.LevelDebug
	}
	t.log.Log(context.Background(), level, "record rejected", "key", v.Key, "why", v.Why, "kept", v.Kept)
}

// maxLogged bounds the refusals that are remembered: anybody can make up keys.
const maxLogged = 1000

// hostEntries returns the entries for the hosts file, and a channel that is closed when they may change. Each node has
// an order of its own, its own server first, so that not all try the same one first.
func (t *addressTable) hostEntries() ([]hosts.Entry, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Another process, or an administrator, may have written the file; its entries count until a record is accepted.
	t.loadHostsBlock()
	var entries []hosts.Entry
	for _, name := range t.names() {
		for _, e := range t.servers(name) {
			entries = append(entries, hosts.Entry{Addr: e.Addr.Addr(), Names: []string{name}})
		}
	}
	return entries, t.changed
}

// names returns the names of the cluster, and then all others that have an address. The caller holds mu.
func (t *addressTable) names() []string {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(t.tables)), func(name string) bool { return slices.Contains(t.policy.Names, name) })
	return slices.Concat(t.policy.Names, others)
}

// addrsOf returns the known addresses of a gossip record's DNS name and address family.
func (t *addressTable) addrsOf(k legacy.Key) (addrs []netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.table(k.Name).All() {
		if a := e.Addr.Addr(); legacy.AddressKey(k.Name, a) == k {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

// ready reports whether the first configured DNS name, by default api.internal, has an address, and returns a channel
// that is closed when that may change.
func (t *addressTable) ready() (bool, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.table(t.policy.Names[0]).All()) > 0, t.changed
}

// addToReport adds the accepted addresses to a report.
func (t *addressTable) addToReport(r *status.Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.Mesh = &status.MeshView{Records: t.records, Dropped: maps.Clone(t.refused)}
	for i, name := range t.policy.Names {
		all := t.table(name).All()
		// A cluster may have no address for the other names.
		if i == 0 && len(all) == 0 {
			r.Problems = append(r.Problems, "no address known for "+name)
		}
		r.Services = append(r.Services, status.ServiceView{Name: name, Serving: all, Known: status.Servers(t.servers(name))})
	}
	for key, why := range t.acceptedFromFuture {
		r.Problems = append(r.Problems, fmt.Sprintf("%s was accepted because no other address is known, although its %s; this node's clock may be behind", key, why))
	}
}
