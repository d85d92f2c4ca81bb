package journal

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// Refresh reads the entries that another process has appended since the last read. It costs one read more than there
// are new entries.
func (j *Journal) Refresh(ctx context.Context) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.readUpTo(ctx, "")
}

// readUpTo reads the next entries by their numbers, up to a key or the first that does not exist.
func (j *Journal) readUpTo(ctx context.Context, end string) error {
	for {
		key := j.key(uint64(len(j.entries)) + 1)
		if key == end {
			return nil
		}
		o, err := j.store.Get(ctx, key)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the journal: %w", err)
		}
		if err := j.add(key, o.Data); err != nil {
			return err
		}
	}
}
