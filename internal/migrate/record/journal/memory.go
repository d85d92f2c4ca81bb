package journal

import (
	"context"
	"sync"

	"github.com/muster-dev/muster/internal/cluster/store"
)

type memoryKey struct{}

// NewContext returns a context in which each entry is fetched from its store only once, however often [Open] is called. A command opens
// a journal several times, and a stored entry never changes.
func NewContext(ctx context.Context) context.Context {
	return context.WithValue(ctx, memoryKey{}, new(sync.Map))
}

// A memory has the entries of one store that a command has read or written, as they are stored. It is safe for concurrent use.
type memory struct {
	store   store.Store
	entries *sync.Map // by URL
}

func memoryOf(ctx context.Context, s store.Store) memory {
	entries, ok := ctx.Value(memoryKey{}).(*sync.Map)
	if !ok {
		entries = new(sync.Map)
	}

	return memory{s, entries}
}

func (m memory) remember(key string, data []byte) { m.entries.Store(store.Where(m.store, key), data) }

// get returns an entry, and asks the store only for one that is new.
func (m memory) get(ctx context.Context, key string) ([]byte, error) {
	if data, ok := m.entries.Load(store.Where(m.store, key)); ok {
		return data.([]byte), nil
	}

	object, err := m.store.Get(ctx, key)
	return object.Data, err
}
