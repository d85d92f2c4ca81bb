//go:build demo

package open

import (
	"context"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// remote always fails in the demo build: make demo reads a file, and the clouds' SDKs take minutes to compile.
func remote(_ context.Context, scheme, _ string, _ Config) (store.Store, error) {
	return nil, &store.Error{Where: scheme + "://", What: "is not built into the demo", Next: "run make build for the full muster binary"}
}
