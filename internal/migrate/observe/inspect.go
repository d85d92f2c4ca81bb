package observe

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
)

// Sources are what [Cluster.Inspect] reads from.
type Sources struct {
	Store store.Store
	// Provider is nil if the cloud was not observed.
	Provider cloud.Provider
	// API is nil without a kubeconfig that leads to the cluster.
	API API
}

// InspectTimeout bounds each inspector.
const InspectTimeout = time.Minute

// inspectors each set their part of c.Inspection, or add a gap to it. c.Cloud may be nil.
var inspectors = []func(c *Cluster, ctx context.Context, from Sources){
	(*Cluster).inspectKarpenter,
	(*Cluster).inspectLastUpdate,
	(*Cluster).inspectLastRun,
	(*Cluster).inspectBootChain,
	(*Cluster).inspectFeatureFlags,
	(*Cluster).inspectImages,
	(*Cluster).inspectLaunches,
	(*Cluster).inspectOperatingSystems,
	(*Cluster).inspectEtcdBackups,
	(*Cluster).inspectEtcdControl,
	(*Cluster).inspectEtcdVolumes,
	(*Cluster).inspectSubnets,
	(*Cluster).inspectQuotas,
	(*Cluster).inspectTerminationProtection,
	(*Cluster).inspectInstanceSettings,
	(*Cluster).noteUnreadableWorkloads,
}

// Inspect reads what only the checks of the upgrade need, from the state store and the cloud that c was read from, and from
// an API, which may be nil. Call it after [Cluster.Observe]. It fails only if ctx ends.
func (c *Cluster) Inspect(ctx context.Context, api API) error {
	from := Sources{Store: c.store, Provider: c.provider, API: api}
	c.Inspection = audit.Inspection{}
	for _, inspect := range inspectors {
		inspecting, cancel := context.WithTimeout(ctx, InspectTimeout)
		inspect(c, inspecting, from)
		cancel()
	}
	return ctx.Err()
}

// AddInspectionGap records what could not be read.
func (c *Cluster) AddInspectionGap(what, why string) {
	c.Inspection.Gaps = append(c.Inspection.Gaps, cloud.Gap{What: what, Why: why})
}

// AddDeniedRead records a read of [audit.Inspection.Denied].
func (c *Cluster) AddDeniedRead(what, why string) {
	c.Inspection.Denied = append(c.Inspection.Denied, cloud.Gap{What: what, Why: why})
}

// AddSkippedCheck records a check of [audit.Inspection.Skipped].
func (c *Cluster) AddSkippedCheck(what, why string) {
	c.Inspection.Skipped = append(c.Inspection.Skipped, cloud.Gap{What: what, Why: why})
}

// describeCloudError returns the error of a read of the cloud on one line. If AWS has denied the read, it says where to get the policy.
func (c *Cluster) describeCloudError(err error) string {
	if c.Spec.Cloud == cluster.AWS && errors.Is(err, cloud.ErrDenied) {
		return humanize.Line(err.Error()) + "; " + cloud.OperatorPolicyAdvice
	}
	return humanize.Line(err.Error())
}

// noteUnreadableWorkloads records that PodDisruptionBudgets and validation go unchecked without the API or the cloud.
func (c *Cluster) noteUnreadableWorkloads(_ context.Context, from Sources) {
	switch {
	case !c.Audit().NeedsMigration():
	case from.API == nil:
		c.AddInspectionGap(audit.GapBudgets, "they need the cluster's API; pass --context")
	case c.Cloud == nil:
		c.AddInspectionGap(audit.GapBudgets, "the cloud was not read")
	}
}
