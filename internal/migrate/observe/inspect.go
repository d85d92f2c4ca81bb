package observe

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// Sources are what [Cluster.Inspect] reads from.
type Sources struct {
	Store store.Store
	// Provider is nil if the cloud was not observed.
	Provider cloud.Provider
	// API is nil without a kubeconfig that leads to the cluster.
	API API
}

// inspectTimeout bounds each inspector.
const inspectTimeout = time.Minute

// inspectors each set their part of c.Inspection, or add a gap to it. c.Cloud may be nil.
var inspectors = []func(c *Cluster, ctx context.Context, from Sources){
	(*Cluster).inspectKarpenter,
	(*Cluster).inspectLastUpdate,
	(*Cluster).inspectImages,
	(*Cluster).inspectOperatingSystems,
	(*Cluster).inspectBackups,
	(*Cluster).inspectSubnets,
	(*Cluster).inspectWorkloads,
}

// Inspect reads what only the checks of the upgrade need, from the state store and the cloud that c was read from, and from
// an API, which may be nil. Call it after [Cluster.Look]. It fails only if ctx ends.
func (c *Cluster) Inspect(ctx context.Context, api API) error {
	from := Sources{Store: c.store, Provider: c.provider, API: api}
	c.Inspection = audit.Inspection{}
	for _, inspect := range inspectors {
		inspecting, cancel := context.WithTimeout(ctx, inspectTimeout)
		inspect(c, inspecting, from)
		cancel()
	}
	return ctx.Err()
}
