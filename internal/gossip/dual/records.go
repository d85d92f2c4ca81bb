package dual

import (
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/lists"
)

// ErrNotSynced is returned by Differences until both meshes have received a peer's state, because until then it is
// unknown what other nodes read.
var ErrNotSynced = errors.New("has not received records from any peer yet")

// Entries returns the primary's whole state, tombstones included, ordered by key. Apply a legacy.Policy before using
// it.
func (p *Pair) Entries() []legacy.Entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.runners[0].entries()
}

// entries returns the merged state of all instances. The caller holds the pair's mu.
func (s *meshRunner) entries() []legacy.Entry {
	now := s.mesh.State()
	if s.previous.Len() == 0 {
		return now
	}
	var all legacy.State
	for _, entries := range [][]legacy.Entry{s.previous.Entries(), now} {
		// These are encoded states, so Merge does not fail.
		_, _ = all.Merge(legacy.Append(nil, entries...))
	}
	return all.Entries()
}

// Differences returns the keys, in order, for which a reader of the secondary sees another value than one of the
// primary. Without a secondary there are none. It fails with ErrNotSynced until both have received a peer's state.
func (p *Pair) Differences() ([]legacy.Difference, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.runners) < 2 {
		return nil, nil
	}
	for _, s := range p.runners {
		if !isClosed(s.mesh.Synced()) {
			return nil, fmt.Errorf("compare the gossip meshes: %s %w", s.Name, ErrNotSynced)
		}
	}
	return legacy.Compare(p.runners[0].entries(), p.runners[1].entries()), nil
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// Put sets the record at key in both meshes, with the current time as its version. It skips a mesh that has the value
// already, and the secondary while its version is more than maxWriteDelay ahead of the clock, where no writer that uses
// the plain time can win. If the write has to wait for the clock, Put writes nothing and returns
// legacy.ErrAheadOfClock. A mesh that is not running gets the record when it restarts.
func (p *Pair) Put(key, value string) error {
	if _, err := legacy.ParseKey(key); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	var timely []*meshRunner
	for _, s := range p.runners {
		switch ahead := s.versionLead(key, now); {
		case ahead < 0:
			timely = append(timely, s)
		case !s.secondary || ahead <= maxWriteDelay:
			return fmt.Errorf("%s mesh: write %q: %w", s.Name, key, legacy.ErrAheadOfClock)
		}
	}
	p.own[key] = value
	var errs []error
	for _, s := range timely {
		if err := s.mesh.Publish(key, value); err != nil {
			errs = append(errs, fmt.Errorf("%s mesh: %w", s.Name, err))
		}
	}
	return errors.Join(errs...)
}

// maxWriteDelay is how far ahead of the clock a version may be for a write to wait: another writer may have written in
// the same second.
const maxWriteDelay = 2 * time.Second

// versionLead returns how far the version of the record at key is ahead of now; it is negative if a write at now would
// win. The caller holds the pair's mu.
func (s *meshRunner) versionLead(key string, now time.Time) time.Duration {
	for _, e := range s.entries() {
		if e.Key == key {
			return e.Ahead(now)
		}
	}
	return -time.Second
}

// Changed returns a channel that is closed at the next change of a mesh's state. Get the channel before the state, and
// no change is missed.
func (p *Pair) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// Synced reports whether the primary has received a peer's full state since it was last started. In a cluster of one
// node that never happens.
func (p *Pair) Synced() bool {
	return isClosed(p.Primary().Synced())
}

// Status returns the status of the meshes, the primary first.
func (p *Pair) Status() []Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	return lists.Map(p.runners, func(s *meshRunner) Status { return s.status })
}
