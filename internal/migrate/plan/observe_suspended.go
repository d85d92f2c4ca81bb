package plan

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// suspendedBlockers names the instance groups that would not replace an instance. The proof relies on that for every role, also in a
// plan that replaces only workers. An empty group has nothing to replace.
func (w *observer) suspendedBlockers() (all []string) {
	if w.p.reached(w.state) {
		return nil
	}
	if all = suspendedInSpec(w.spec); len(all) > 0 {
		return all // the usual cause, and the one to fix first
	}
	for _, g := range w.o.Groups {
		if err := g.CheckReplaces(); err != nil && roleOf(w.spec, g) != cluster.RoleBastion && g.Desired+len(g.Living()) > 0 {
			all = append(all, err.Error())
		}
	}
	return all
}

// suspendedInSpec is [observer.suspendedBlockers] for a spec. Resuming such a process in AWS does not last: the plan's own update
// suspends it again (v1.36.2:upup/pkg/fi/cloudup/awstasks/autoscalinggroup.go:660).
func suspendedInSpec(c *cluster.Cluster) (all []string) {
	if c.Cloud != cluster.AWS {
		return nil
	}
	for _, g := range c.Groups {
		suspended := cloud.NeededProcesses(g.SuspendProcesses, g.Role, g.ExternalLoadBalancers)
		if len(suspended) > 0 && g.Role != cluster.RoleBastion && g.Size() > 0 {
			all = append(all, fmt.Sprintf("spec.suspendProcesses of %s has %s, so a terminated instance would get no working replacement; "+
				"remove that (kops edit instancegroup %[1]s --name %[3]s), apply it with the kOps that last updated the cluster, and plan again",
				g.Name, strings.Join(suspended, ", "), c.Name))
		}
	}
	return all
}
