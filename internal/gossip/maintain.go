package gossip

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
)

// The timing of Maintain. A version may exceed the clock by one for each write, so writes at least a second apart never
// run ahead of the clock, and as soon as we stop another writer wins with the plain time.
const (
	minBackoff    = time.Second
	maxBackoff    = time.Minute
	resetAfter    = 10 * time.Minute // without being replaced, until the backoff is reset
	conflictAfter = 5                // replacements until a WriteConflict is reported
	maxReports    = 3                // replacements reported one by one in a minute
	checkInterval = 15 * time.Second
)

// MaintainOptions specifies the records to maintain and when to yield to other writers.
type MaintainOptions struct {
	Changes []Change
	// Check reports whether the published addresses still answer; nil means no check. While it fails, another writer's
	// value is left in place: any record is better than that of a dead server.
	Check func(context.Context) error
	// Timeout bounds the time until the first state is received, and each write.
	Timeout time.Duration
	// ListPeers returns the peers to connect through now, after a minute without any; nil means the same ones. It may be called
	// concurrently.
	ListPeers func(context.Context) ([]Connector, error)
}

// Maintain keeps the changes in place until ctx ends, and then returns nil. Whenever another writer replaces a record,
// Maintain reports that and republishes it, with increasing backoff so that two writers of different values do not
// flood the cluster. emit is never called concurrently.
func Maintain(ctx context.Context, connectors []Connector, h MaintainOptions, emit func(Event)) error {
	events, alive := make(chan Event), newLiveness()
	group, running := errgroup.WithContext(ctx)
	for _, side := range connectors {
		report := func(e Event) {
			e.Time, e.Mesh = time.Now(), side.Mesh
			select {
			case events <- e:
			case <-running.Done():
			}
		}
		group.Go(func() error {
			return stayJoined(running, side, h, report, func(ctx context.Context, side Connector, leaf Leaf) error {
				k := &maintainer{connector: side, leaf: leaf, timeout: h.Timeout, alive: alive, events: events, wrote: make(chan struct{}, 1)}
				return k.maintain(ctx, h.Changes)
			})
		})
	}
	if h.Check != nil {
		group.Go(func() error { return alive.watch(running, h.Check, events) })
	}
	for {
		select {
		case e := <-events:
			emit(e)
		case <-running.Done():
			if err := group.Wait(); ctx.Err() == nil {
				return err
			}
			return nil
		}
	}
}

// maintainer keeps the records of one mesh published.
type maintainer struct {
	connector Connector
	leaf      Leaf
	timeout   time.Duration
	alive     *liveness
	records   []*maintainedRecord
	events    chan<- Event
	wrote     chan struct{} // signals a write, which may have caused a tie
}

// maintain keeps this mesh's changes in place until ctx ends or no peer is left.
func (k *maintainer) maintain(ctx context.Context, changes []Change) error {
	for _, c := range changes {
		if c.Mesh == k.connector.Mesh {
			k.records = append(k.records, &maintainedRecord{change: c})
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return k.republishLoop(ctx) })
	group.Go(func() error { return k.runTieChecks(ctx) })
	group.Go(func() error { return watchLink(ctx, k.leaf) })
	return group.Wait()
}

// republishLoop rewrites each maintained gossip record that another writer replaces, with backoff, until ctx ends.
func (k *maintainer) republishLoop(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		changed, paused := k.leaf.Changed(), k.alive.changed()
		current := make(map[string]legacy.Record)
		for _, e := range k.leaf.State() {
			current[e.Key] = e.Record
		}
		now, wake := time.Now(), time.Now().Add(resetAfter)
		for _, g := range k.records {
			r, known := current[g.change.Key]
			before := g.isInPlace()
			actions := g.nextActions(now, r, known, k.alive.isUp())
			if g.isInPlace() && !before {
				k.noteWrite()
			}
			for _, e := range actions.events {
				e.Source = k.leaf.Source(g.change.Key)
				if err := k.emitEvent(ctx, g, e); err != nil {
					return err
				}
			}
			if actions.write {
				if err := k.republishRecord(ctx, g); err != nil {
					return err
				}
			}
			if !actions.wake.IsZero() && actions.wake.Before(wake) {
				wake = actions.wake
			}
		}
		timer.Reset(max(time.Until(wake), 0))
		select {
		case <-changed:
		case <-paused:
		case <-timer.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (k *maintainer) emitEvent(ctx context.Context, g *maintainedRecord, e Event) error {
	e = e.withKey(g.change.Key)
	e.Time, e.Mesh = time.Now(), k.connector.Mesh
	select {
	case k.events <- e:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *maintainer) republishRecord(ctx context.Context, g *maintainedRecord) error {
	if err := writeChanges(ctx, k.leaf, []Change{g.change}, k.timeout); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if errors.Is(err, legacy.ErrMaxVersion) {
			return fmt.Errorf("maintain %s in %s: %w", g.change.Key, k.connector.Mesh, err)
		}
		// Most likely no peer is connected: the leaf has the value and passes it on when one answers again.
		return k.emitEvent(ctx, g, Event{Kind: LinkLost, Note: fmt.Sprintf("written, but not sent to any peer yet: %v", err)})
	}
	// Another writer may replace the record before the next read of the state.
	g.wasInPlace, g.replaced = true, false
	k.noteWrite()
	return k.emitEvent(ctx, g, Event{Kind: Republished, To: g.change.To, Version: versionOf(k.leaf.State(), g.change.Key)})
}

// maintainedRecord is the state machine of one record: when to republish it, and what to report. It does no I/O; the
// maintainer carries out the actions that it returns.
type maintainedRecord struct {
	change       Change
	wasInPlace   bool      // our value has been in the mesh
	replacements int       // since the backoff was reset
	last         time.Time // of the last replacement
	replaced     bool      // another value is in the mesh
	replacedBy   uint64    // version of that value
	writeAt      time.Time // when to write again

	windowStart time.Time // start of the minute in which reported counts
	reported    int
	suppressed  int
}

// isInPlace reports whether our value was in the mesh when last observed.
func (g *maintainedRecord) isInPlace() bool { return g.wasInPlace && !g.replaced }

type actions struct {
	write  bool
	wake   time.Time // zero: nothing is due
	events []Event
}

// nextActions returns what to do given r, the mesh's current record; known is false if there is none.
func (g *maintainedRecord) nextActions(now time.Time, r legacy.Record, known, alive bool) (a actions) {
	if known && g.change.isAppliedIn(r) {
		g.wasInPlace, g.replaced, g.writeAt = true, false, time.Time{}
		return a
	}
	if g.wasInPlace && (!g.replaced || g.replacedBy != r.Version) {
		g.noteReplaced(now, r, known, &a)
	}
	switch {
	case !alive:
		// liveness wakes us when the addresses answer again.
	case now.Before(g.writeAt):
		a.wake = g.writeAt
	default:
		a.write, a.wake = true, now.Add(minBackoff)
		g.writeAt = a.wake
	}
	return a
}

// noteReplaced notes that r (nothing, unless known) replaced our value, schedules the rewrite, and adds events to a.
func (g *maintainedRecord) noteReplaced(now time.Time, r legacy.Record, known bool, a *actions) {
	if now.Sub(g.last) > resetAfter {
		g.replacements = 0
	}
	first := !g.replaced
	g.last, g.replaced, g.replacedBy = now, true, r.Version
	if first {
		g.writeAt = now.Add(g.backoff())
		g.replacements++
	}
	e := Event{Kind: Replaced, From: g.change.To, To: "nothing", Version: r.Version}
	if known {
		e.To = valueText(r)
	}
	if now.Sub(g.windowStart) > time.Minute {
		g.windowStart, g.reported = now, 0
	}
	if g.reported == maxReports {
		g.suppressed++
	} else {
		g.reported++
		if g.suppressed > 0 {
			e.Note = fmt.Sprintf("%d earlier replacements were not shown", g.suppressed)
			g.suppressed = 0
		}
		a.events = append(a.events, e)
	}
	if first && g.replacements == conflictAfter {
		a.events = append(a.events, Event{Kind: WriteConflict, To: e.To,
			Note: fmt.Sprintf("conflict: another writer has replaced this record %d times. Rewrites are slowing down to one every %s. Stop one of the two writers",
				g.replacements, humanize.Duration(maxBackoff))})
	}
}

// backoff is how long to leave a value that has replaced ours: zero at first, then doubling up to maxBackoff.
func (g *maintainedRecord) backoff() time.Duration {
	if g.replacements == 0 {
		return 0
	}
	return min(minBackoff<<min(g.replacements-1, 10), maxBackoff)
}
