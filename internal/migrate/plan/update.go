package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// Update is one run of kops update cluster. The zero value updates everything.
type Update struct {
	// Roles limits the update to some instance groups, as kOps's --instance-group-roles does.
	Roles string
	// Skips are the types of kOps's tasks that the update leaves to a later one.
	Skips []string
	// Overrides are the lifecycle overrides of the cluster and of the operator. Skips take precedence.
	Overrides string
	// SecurityOnly limits the update to IAM and security groups, which is kOps's phase security.
	SecurityOnly bool
	// Downgrade means that the previous kOps runs it, after a newer one has updated the cluster.
	Downgrade bool
}

// With returns the update with more lifecycle overrides, which take precedence over those that it has.
func (u Update) With(overrides string) Update {
	u.Overrides = kops.MergeOverrides(u.Overrides, overrides)
	return u
}

// LeavesOutWorkers reports whether the update is limited to the control plane.
func (u Update) LeavesOutWorkers() bool { return u.Roles != "" && u.Roles != workersRole }

// Flags returns the flags of the update's preview.
func (u Update) Flags() (flags []string) {
	if u.Roles != "" {
		flags = append(flags, "--instance-group-roles="+u.Roles)
	}
	if overrides := kops.MergeOverrides(u.Overrides, kops.LeaveAlone(u.Skips...)); overrides != "" {
		flags = append(flags, "--lifecycle-overrides="+overrides)
	}
	if u.SecurityOnly {
		flags = append(flags, "--phase=security")
	}
	if u.Downgrade {
		flags = append(flags, "--allow-kops-downgrade")
	}
	return flags
}

// Args returns the arguments with which kops applies the update to the cluster with this name.
func (u Update) Args(name string) []string {
	return kops.UpdateClusterArgs(name, append(u.Flags(), "--yes")...)
}

// Updates returns the updates that a step runs via kOps, in order.
func (p *Problem) Updates(id StepID) []Update {
	t, _ := p.stepByID(id) // an unknown step has none
	return t.updates
}

// IsFirstToUpdateWorkers reports whether a step is the one that gives the workers their new launch templates, or their previous ones.
// earlier are the steps before it.
func (p *Problem) IsFirstToUpdateWorkers(id StepID, earlier []StepID) bool {
	if id.Updates() != cluster.RoleControlPlane || p.Via != Kops {
		return id.ChangesTemplates() == cluster.RoleNode
	}
	for _, before := range slices.Backward(earlier) {
		if before.EditsSpec() || before.Updates() != "" {
			return before.EditsSpec()
		}
	}
	return true
}

// limitedUpdate returns an update of one role's launch templates. It skips what kOps would get wrong without the other instance groups.
func (p *Problem) limitedUpdate(role cluster.Role, alsoSkips ...string) Update {
	return Update{Roles: p.kopsRoles(role), Skips: append(kops.TasksThatNeedAllGroups(), alsoSkips...)}
}

const workersRole = "node"

// kopsRoles returns the value of kOps's --instance-group-roles for the workers or for the control plane.
func (p *Problem) kopsRoles(role cluster.Role) string {
	switch {
	case role == cluster.RoleNode:
		return workersRole
	case p.APIServers:
		return "control-plane,apiserver"
	}
	return "control-plane"
}
