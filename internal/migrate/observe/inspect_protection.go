package observe

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// inspectTerminationProtection finds the instances that the cloud would refuse to terminate. What cannot be read in time is only named:
// such a refusal stops a run, but does no harm.
func (c *Cluster) inspectTerminationProtection(ctx context.Context, from Sources) {
	reader, hasProtection := from.Provider.(cloud.ProtectionReader)
	if !hasProtection || c.Cloud == nil || !c.Audit().NeedsMigration() {
		return
	}

	// The control plane comes first, since a refusal there comes late, and leaves a control-plane node drained.
	instances := slices.Concat(c.instancesToTerminate(cluster.RoleControlPlane), c.instancesToTerminate(cluster.RoleNode))
	protected, err := reader.TerminationProtection(ctx, lists.Map(instances, func(i audit.Instance) string { return i.ID }))
	what := "termination protection of " + humanize.Count(len(instances)-len(protected), "instance")
	switch {
	case errors.Is(err, cloud.ErrDenied):
		c.AddDeniedRead(what, c.describeCloudError(err))
	case err != nil:
		c.AddSkippedCheck(what, c.describeCloudError(err))
	}

	for _, i := range instances {
		if protected[i.ID] {
			c.Inspection.Run.Protected = append(c.Inspection.Run.Protected, i)
		}
	}
}

// instancesToTerminate leaves out the instance groups whose nodes the operator replaces.
func (c *Cluster) instancesToTerminate(role cluster.Role) (all []audit.Instance) {
	isManual := map[string]bool{}
	for _, g := range c.Spec.Groups {
		isManual[g.Name] = g.RollingUpdate.Manual
	}

	for _, g := range c.Cloud.Groups {
		if g.Role != role || isManual[g.Name] {
			continue
		}

		for _, i := range slices.Concat(g.Living(), g.Warm()) {
			all = append(all, audit.Instance{ID: i.ID, Group: g.Name, Role: role})
		}
	}

	return all
}
