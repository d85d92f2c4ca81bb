package audit

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

const instanceProtected = "MU729"

// An Instance is one that a migration terminates.
type Instance struct {
	ID, Group string
	Role      cluster.Role
}

// checkTerminationProtection blocks a migration that would stop at a drained node. Muster and kOps terminate an instance through EC2, which
// refuses that, and not through Auto Scaling, which would not.
func checkTerminationProtection(in Input, r *Report) {
	protected := in.Inspection.Run.Protected
	if len(protected) == 0 {
		return
	}

	var names []string
	hasWorkers := false
	for _, i := range protected {
		names = append(names, i.ID+" of "+i.Group)
		hasWorkers = hasWorkers || i.Role == cluster.RoleNode
	}

	f := r.addFinding(instanceProtected, in.Spec.Name, "termination protection is on for %s, so the run would stop after draining such a node", humanize.FirstFew(names, ", "))
	f.Next = "turn it off: " + in.unprotect(protected).String()
	f.Blocks = in.stageReplacing(hasWorkers)
}

// unprotect returns the command that turns termination protection off. For more than a few instances, it covers their instance groups.
func (in Input) unprotect(instances []Instance) shell.Line {
	t := in.Shell()
	modify := t.AWS("ec2 modify-instance-attribute --no-disable-api-termination --instance-id")
	if len(instances) <= firstFew {
		return shell.Chain(lists.Map(instances, func(i Instance) shell.Line { return modify.Add("%s", i.ID) })...)
	}

	var groups []string
	for _, i := range instances {
		groups = lists.Union(groups, []string{i.Group})
	}
	filters := []string{
		"Name=tag:KubernetesCluster,Values=" + in.Spec.Name,
		"Name=tag:kops.k8s.io/instancegroup,Values=" + strings.Join(groups, ","),
		"Name=instance-state-name,Values=pending,running,stopping,stopped",
	}

	return t.AWS("ec2 describe-instances --filters %s --query %s --output text | xargs -n 1 %s", filters, "Reservations[].Instances[].InstanceId", modify)
}
