package kopsexec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// readJSONFromStateStore reads what an earlier run stored; a missing key is no error.
func (e *Executor) readJSONFromStateStore(ctx context.Context, key string, into any) error {
	o, err := e.Store.Get(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(o.Data, into)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", store.Where(e.Store, key), err)
	}
	return nil
}

func (e *Executor) writeJSONToStateStore(ctx context.Context, key string, what any) error {
	data, err := json.Marshal(what)
	if err != nil {
		return err
	}
	_, err = store.Update(ctx, e.Store, key, func([]byte) ([]byte, error) { return data, nil })
	if err != nil {
		return fmt.Errorf("write %s: %w", store.Where(e.Store, key), err)
	}
	return nil
}
