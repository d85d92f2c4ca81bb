package preview

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// MayLackDigest returns a [Request.MayLackDigest] by what the last update has applied: if it has looked up no digest, as on a machine
// without a route to the registries, then no image needs one.
func MayLackDigest(ctx context.Context, st store.Store, cluster string) (func(image string) bool, error) {
	key := store.Paths(cluster).CompletedSpec()
	applied, err := st.Get(ctx, key)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("read %s: %w", store.Where(st, key), err)
	}
	hasDigests := bytes.Contains(applied.Data, []byte("@sha256:"))
	return func(string) bool { return !hasDigests }, nil
}
