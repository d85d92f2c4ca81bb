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
	for {
		key := j.key(uint64(len(j.entries)) + 1)
		object, err := j.store.Get(ctx, key)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read journal entry %s: %w", key, err)
		}
		e, err := j.decodeNext(key, object.Data)
		if err != nil {
			return err
		}
		j.entries, j.last = append(j.entries, e), sha256Hex(object.Data)
	}
}
