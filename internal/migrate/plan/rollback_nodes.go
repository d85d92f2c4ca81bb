package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// RolesUpdatedBy returns the roles whose launch templates a step of the plan updates.
func (pl Plan) RolesUpdatedBy(s Planned) []cluster.Role {
	role := s.ID.Updates()
	if role == "" {
		return nil
	}

	// On some clouds kOps can only update all instance groups at once.
	controlPlaneHasOwnStep := slices.ContainsFunc(pl.Steps, func(s Planned) bool { return s.ID.Updates() == cluster.RoleControlPlane })
	earlier := IDs(pl.Steps[:max(s.Number-1, 0)])

	var roles []cluster.Role
	if role == cluster.RoleControlPlane || !controlPlaneHasOwnStep {
		roles = append(roles, cluster.RoleControlPlane)
	}
	if role == cluster.RoleNode || pl.Problem.IsFirstToUpdateWorkers(s.ID, earlier) {
		roles = append(roles, cluster.RoleNode)
	}

	return roles
}

// FirstUpdateOf returns the number of the first step that updates a role's launch templates; 0 if none does.
func (pl Plan) FirstUpdateOf(role cluster.Role) int {
	for _, s := range pl.Steps {
		if slices.Contains(pl.RolesUpdatedBy(s), role) {
			return s.Number
		}
	}

	return 0
}

// RoleNodes are the nodes of one role, as a rollback finds them.
type RoleNodes struct {
	// Migrated counts the nodes that were launched since the run has updated their launch templates.
	Migrated int
	// Earlier has the IDs of the other nodes.
	Earlier []string
}

// SetNodes makes the steps of a rollback replace the nodes that a role has. The search knows only which kinds of nodes may exist. So a
// step stays even if it has no node to replace, since a group can launch one until its launch template is restored.
func (p Problem) SetNodes(steps []Planned, role cluster.Role, nodes RoleNodes) {
	earlier := slices.Sorted(slices.Values(nodes.Earlier))

	for i := range steps {
		s := &steps[i]
		if s.ID.Replaces() != role {
			continue
		}

		if p.HasUniqueMachineIDs() {
			s.Keeps = earlier
		}
		if !s.ID.IsCanary() {
			p.setReplaced(s, nodes.Migrated)
		}
	}

	if role == cluster.RoleNode {
		p.countCanaries(steps)
	}
}

// HasUniqueMachineIDs reports whether a machine's ID tells it from its successor. Some clouds give the successor the same one.
func (p Problem) HasUniqueMachineIDs() bool { return p.Cloud == cluster.AWS && p.Via != Lab }

// setReplaced sets how many nodes a step of a rollback replaces, and what follows from that.
func (p *Problem) setReplaced(s *Planned, nodes int) {
	switch {
	case s.ID.Replaces() == cluster.RoleControlPlane:
		s.Cost.Minutes = nodes * p.minutesPerControlPlaneNode()
	case nodes < s.Cost.Replaced:
		s.Cost.Minutes = (s.Cost.Minutes*nodes + s.Cost.Replaced - 1) / s.Cost.Replaced
	}
	s.Cost.Replaced = nodes

	if nodes == 0 {
		s.Title, s.Downtime = "check that no worker was migrated", Downtime{}
		if s.ID.Replaces() == cluster.RoleControlPlane {
			s.Title = "check that no control-plane node was migrated"
		}
	}
}

// KeepsNode reports whether a node is among s.Keeps.
func (s Planned) KeepsNode(id string) bool {
	_, found := slices.BinarySearch(s.Keeps, id)
	return found
}

// RollbackMayReplaceEarlierNodes reports whether a rollback may replace a node that the run has not launched, because that differs from the
// restored launch template. Outside AWS it does, and so does kops rolling-update where the operator runs the commands.
func (p Problem) RollbackMayReplaceEarlierNodes() bool {
	return p.Via == Terraform || p.Via == Kops && p.Cloud != cluster.AWS
}
