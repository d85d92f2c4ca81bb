package cloud

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

// NeededProcesses returns those of some Auto Scaling processes without which a group does not replace an instance that was terminated
// through EC2 (AWS, "How suspended processes affect other processes"): HealthCheck marks the instance unhealthy, and ReplaceUnhealthy
// calls Terminate and then Launch. AddToLoadBalancer counts for a group that is behind a load balancer, and for the control plane,
// which a migration may put behind one.
func NeededProcesses(processes []string, role cluster.Role, loadBalanced bool) []string {
	needed := []string{"HealthCheck", "Launch", "ReplaceUnhealthy", "Terminate"}
	if loadBalanced || role == cluster.RoleControlPlane || role == cluster.RoleAPIServer {
		needed = append(needed, "AddToLoadBalancer")
	}
	var found []string
	for _, p := range needed {
		if slices.Contains(processes, p) {
			found = append(found, p)
		}
	}
	return found
}

// CheckReplaces returns an error, which says what to do, if suspended processes keep the group from replacing an instance.
func (g Group) CheckReplaces(t shell.Target) error {
	if len(g.Suspended) == 0 {
		return nil
	}
	return fmt.Errorf("the Auto Scaling group of %s has %s suspended, so a terminated instance would get no working replacement; "+
		"check spec.suspendProcesses, and run: %s", g.Name, strings.Join(g.Suspended, ", "), g.ResumeCommand(t))
}

// ResumeCommand returns the command that resumes the suspended processes.
func (g Group) ResumeCommand(t shell.Target) shell.Line {
	return t.AWS("autoscaling resume-processes --auto-scaling-group-name %s --scaling-processes %s", g.ID, g.Suspended)
}
