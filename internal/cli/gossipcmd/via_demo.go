//go:build demo

package gossipcmd

import (
	"context"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/visit"
)

// viaKubernetes always fails: the demo build does not support --via kubernetes.
func (*gossipFlags) viaKubernetes(context.Context, console.Streams, []string) (visit.Dialer, []string, error) {
	return nil, nil, console.Usagef("the demo build does not support --via kubernetes; for the full muster, run make build")
}
