package realpeer

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// Heard is a record that was new to a peer, or tied with the one that it held.
type Heard struct {
	legacy.Entry
	At time.Time
}

// records is the state of a peer of either mesh.
type records struct {
	t testing.TB

	mu    sync.Mutex // guards what follows
	state legacy.State
	heard []Heard
}

// Value returns the value that it holds.
func (r *records) Value(key string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	current, _ := r.state.Get(key)
	return current.Value
}

// Heard returns what others have written at key, as far as it has arrived.
func (r *records) Heard(key string) []Heard {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.heard), func(h Heard) bool { return h.Key != key })
}

func (r *records) encoded() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state.Append(nil)
}

// merge takes in an encoded state, and returns what was new in it.
func (r *records) merge(data []byte) (news []legacy.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged, err := r.state.Merge(data)
	if err != nil {
		r.t.Errorf("a peer sends nonsense: %v", err)
	}
	for _, key := range merged.Changed {
		e := legacy.Entry{Key: key}
		e.Record, _ = r.state.Get(key)
		news, r.heard = append(news, e), append(r.heard, Heard{e, time.Now()})
	}
	for _, tie := range merged.Ties {
		r.heard = append(r.heard, Heard{tie.Remote, time.Now()})
	}
	return news
}

// overwrite writes the record at key with the clock for a version, whatever it was.
func (r *records) overwrite(key string, record legacy.Record) {
	record.Version = uint64(time.Now().Unix())
	r.mu.Lock()
	defer r.mu.Unlock()
	entries := slices.DeleteFunc(r.state.Entries(), func(e legacy.Entry) bool { return e.Key == key })
	entries = append(entries, legacy.Entry{Key: key, Record: record})
	r.state = legacy.State{}
	if _, err := r.state.Merge(legacy.Append(nil, entries...)); err != nil {
		r.t.Error(err)
	}
}
