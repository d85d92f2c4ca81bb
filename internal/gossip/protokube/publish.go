package protokube

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

// checker checks which servers answer. health.Checker implements it.
type checker interface {
	Run(ctx context.Context) error
	SetTargets(servers []netip.AddrPort)
	Results() map[netip.AddrPort]health.Result
	Changed() <-chan struct{}
}

// A publisher keeps this node's own server in the record of one name while it answers, next to the servers that other
// nodes put there. The meshes have one value per name and the last writer wins, so every publisher reads, changes and
// writes the whole list. Each adds its own server; dead servers are removed by one publisher, the owner of the record,
// or by the next if the owner does not. Only the primary mesh decides: the secondary is written when the primary is,
// and never reacted to, because publishers with different primaries would otherwise replace one another's values
// forever.
type publisher struct {
	publication Publication
	key         legacy.Key
	policy      legacy.Policy
	table       *addressTable
	mesh        Mesh
	checker     checker
	writes      *writePacer
	log         *slog.Logger
	lastErr     lastError // of the last write

	// Everything below belongs to run.
	stalls   stallDetector
	suspects map[netip.Addr]suspect
	last     string // the value last written, for the log
}

// A suspect is another node's server that looks down from here.
type suspect struct {
	since    time.Time     // down since, or zero
	wait     time.Duration // how long it must be down before it is removed
	recorded time.Time     // when the record last had it
}

// How long another node's server must be down before it is removed from the record. If its own node puts it back while
// it still looks down from here, the network in between is at fault, and each time the wait doubles.
const (
	minRemovalDelay = 3 * time.Second
	maxRemovalDelay = 10 * time.Minute
	// ownerTimeout is how long each publisher leaves a removal to those before it.
	ownerTimeout = 5 * time.Second
	// suspectExpiry is how long a suspect is remembered after it was removed from the record.
	suspectExpiry = 2 * maxRemovalDelay
)

// newPublisher returns a publisher, which keeps this node's server in a name's gossip record while it is healthy.
func newPublisher(p Publication, roots *x509.CertPool, t *addressTable, o Mesh, writes *writePacer, log *slog.Logger) (*publisher, error) {
	log = log.With("name", p.Name)
	checker, err := health.New(health.Config{ServerName: p.Name, Roots: roots, Path: p.Path, Interval: 500 * time.Millisecond, Logger: log})
	if err != nil {
		return nil, fmt.Errorf("--publish %s: %w", p.Name, err)
	}
	return &publisher{
		publication: p,
		key:         legacy.AddressKey(p.Name, p.Addr.Addr()),
		policy:      t.policy,
		table:       t,
		mesh:        o,
		checker:     checker,
		writes:      writes,
		log:         log,
		suspects:    make(map[netip.Addr]suspect),
	}, nil
}

// run publishes until ctx ends. It withdraws nothing then: the server goes on serving, and if it stops, other nodes
// remove it. stateSynced is closed once the mesh's state is known, or there is no peer to get it from: writing earlier
// would overwrite what others have published.
func (p *publisher) run(ctx context.Context, stateSynced <-chan struct{}) error {
	p.checker.SetTargets([]netip.AddrPort{p.publication.Addr})
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.checker.Run(ctx) })
	g.Go(func() error {
		tick := time.NewTicker(tickInterval)
		defer tick.Stop()
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return nil
			case <-stateSynced:
				waiting = false
			case <-tick.C:
				p.stalls.tick(time.Now())
				// The first node has no peers yet, and uses its own server meanwhile.
				if p.checker.Results()[p.publication.Addr].Health == endpoint.Up {
					p.table.fallBackToOwnServer(p.publication.Name, p.publication.Addr.Addr())
				}
			}
		}
		for {
			changed := p.mesh.Changed()
			now := time.Now()
			p.stalls.tick(now)
			p.reconcile(now)
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
			case <-p.checker.Changed():
			case <-tick.C:
			}
		}
	})
	return g.Wait()
}

// reconcile compares the record with the servers' health, and writes the record if it should be different.
func (p *publisher) reconcile(now time.Time) {
	state := p.mesh.State()
	recorded, value := p.recordedAddrs(state, now)
	results := p.checker.Results()
	healthOf := func(a netip.Addr) endpoint.Health {
		return p.stalls.effectiveHealth(results[netip.AddrPortFrom(a, p.publication.Addr.Port())], minRemovalDelay)
	}
	targets := []netip.AddrPort{p.publication.Addr}
	for _, a := range recorded {
		targets = append(targets, netip.AddrPortFrom(a, p.publication.Addr.Port()))
	}
	p.checker.SetTargets(targets)

	own := p.publication.Addr.Addr()
	overdue := p.dueForRemoval(recorded, healthOf, now)
	want := desiredAddrs(recorded, own, healthOf(own), overdue)
	text := legacy.FormatAddrs(want)
	if len(want) == 0 || text == value {
		p.lastErr.set(nil)
		return
	}
	if value == "" && healthOf(own) != endpoint.Up {
		p.lastErr.set(nil)
		return // it has nothing to publish, and must not publish for others
	}
	if ahead := p.versionLead(state, now); ahead > maxAhead {
		err := fmt.Errorf("the record's version is %s ahead of this node's clock, so this node cannot replace it; check this node's clock and the writer's",
			humanize.Duration(ahead))
		if p.lastErr.set(err) {
			p.log.Error("cannot publish", "value", text, "err", err)
		}
		return
	} else if ahead >= 0 || !p.writes.tryAcquire(now) {
		return // until its next slot
	}
	err := p.mesh.Publish(p.key.String(), text)
	if errors.Is(err, legacy.ErrAheadOfClock) {
		return // somebody has written just now
	}
	changed := p.lastErr.set(err)
	if err != nil {
		if changed {
			p.log.Error("cannot publish", "value", text, "err", err)
		}
		return
	}
	for _, a := range overdue {
		d := p.suspects[a]
		d.since, d.wait = time.Time{}, min(2*d.wait, maxRemovalDelay)
		p.suspects[a] = d
	}
	if text != p.last || changed {
		p.last = text
		p.log.Info("published", "from", value, "to", text)
	}
}

// maxAhead is how far ahead of the clock a record's version may be before that is an error. Clocks differ a little.
const maxAhead = 5 * time.Second

// versionLead returns how far the record's version lies ahead of the clock; it is negative if a write would count.
func (p *publisher) versionLead(state State, now time.Time) time.Duration {
	for _, e := range state.Entries {
		if e.Key == p.key.String() {
			return e.Ahead(now)
		}
	}
	return -time.Second
}

// recordedAddrs returns the addresses in the record, and its value. If peers have different values of one version, it
// returns the addresses of all and an empty value; if there is no acceptable record, the addresses accepted last.
func (p *publisher) recordedAddrs(state State, now time.Time) (addrs []netip.Addr, value string) {
	key := p.key.String()
	add := func(e legacy.Entry) {
		if e.Key == key && !e.Tombstone {
			_, lastGood := p.policy.Evaluate(nil, []legacy.Entry{e}, now)
			addrs = append(addrs, lastGood[p.key].Addrs...)
		}
	}
	for _, e := range state.Entries {
		if e.Key == key && !e.Tombstone {
			value = e.Value
			add(e)
		}
	}
	for _, t := range state.Ties {
		if t.Local.Key == key {
			value = ""
			add(t.Local)
			add(t.Remote)
		}
	}
	if len(addrs) == 0 {
		addrs = p.table.addrsOf(p.key)
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs), value
}

// dueForRemoval returns the other nodes' servers that have been down long enough to be removed, and updates suspects.
func (p *publisher) dueForRemoval(recorded []netip.Addr, healthOf func(netip.Addr) endpoint.Health, now time.Time) (overdue []netip.Addr) {
	// The owner is the first whose server answers.
	rank := 0
	for _, a := range recorded {
		if a.Less(p.publication.Addr.Addr()) && healthOf(a) == endpoint.Up {
			rank++
		}
	}
	for _, a := range recorded {
		d := p.suspects[a]
		switch h := healthOf(a); {
		case a == p.publication.Addr.Addr():
			continue
		case h == endpoint.Up:
			delete(p.suspects, a)
			continue
		case h != endpoint.Down:
			continue
		case d.wait == 0:
			d = suspect{since: now, wait: minRemovalDelay}
		case d.since.IsZero():
			d.since = now
		}
		d.recorded = now
		p.suspects[a] = d
		if now.Sub(d.since) >= d.wait+time.Duration(rank)*ownerTimeout {
			overdue = append(overdue, a)
		}
	}
	maps.DeleteFunc(p.suspects, func(a netip.Addr, d suspect) bool {
		return now.Sub(d.recorded) > suspectExpiry && !slices.Contains(recorded, a)
	})
	return overdue
}

// desiredAddrs returns the addresses that the record should have: the recorded ones, with the node's own server while that
// is up, without it when it is down, and without overdue ones. It is empty if the node should not write: before its
// own server was checked, and if that is down and not recorded, or the last one. Only a node whose own server is up
// removes others: a node that is cut off must not decide for all.
func desiredAddrs(recorded []netip.Addr, own netip.Addr, ownHealth endpoint.Health, overdue []netip.Addr) []netip.Addr {
	want := slices.Clone(recorded)
	switch ownHealth {
	case endpoint.Up:
		want = slices.DeleteFunc(want, func(a netip.Addr) bool { return slices.Contains(overdue, a) })
		if !slices.Contains(want, own) {
			want = append(want, own)
		}
		return want
	case endpoint.Down, endpoint.Draining:
		if slices.Contains(want, own) {
			return slices.DeleteFunc(want, func(a netip.Addr) bool { return a == own })
		}
	}
	return nil
}
