package runstate

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// A node counts as migrated if it was launched since the run first updated its launch template, whoever has launched it.

// rememberNodesBeforeUpdate notes the running nodes of each role whose launch templates s is the first step to update.
func (p *Position) rememberNodesBeforeUpdate(f plan.File, s plan.Planned) {
	for _, role := range f.RolesUpdatedBy(s) {
		if f.FirstUpdateOf(role) != s.Number {
			continue
		}

		for _, m := range p.Nodes {
			if f.Problem.HasGroup(m.Group, role) {
				p.BeforeUpdate = addToSet(p.BeforeUpdate, m.Name)
			}
		}
	}
}

// recordLeftRunning takes the machines from the outcome of a roll that has not finished.
func (p *Position) recordLeftRunning(e journal.Entry) error {
	var d journal.OutcomeDetail
	err := e.Decode(&d)
	if d.Running != nil {
		p.LeftRunning = d.Running
	}

	return err
}

// nodesOf tells the migrated nodes of a role from the others. observed are the running machines, or nil to go by the journal.
func (p *Position) nodesOf(f plan.File, role cluster.Role, observed []journal.Machine) (nodes plan.RoleNodes) {
	if p.Nodes == nil {
		return plan.RoleNodes{Migrated: countPlannedReplacements(f, role, p.Reached)}
	}

	if observed == nil {
		observed = p.LeftRunning
	}
	running, isEstimate := observed, observed == nil
	if isEstimate {
		running = p.Nodes
	}

	// A machine whose termination has begun stands for its successor, unless an observation can show that it has survived.
	showsSurvivors := !isEstimate && f.Problem.HasUniqueMachineIDs()
	isFromBeforeUpdate := func(id string) bool { return p.BeforeUpdate[id] && (showsSurvivors || !p.Terminating[id]) }

	firstUpdate := f.FirstUpdateOf(role)
	isUpdated := firstUpdate > 0 && firstUpdate <= p.Reached

	for _, m := range running {
		switch {
		case !f.Problem.HasGroup(m.Group, role):
		case isUpdated && !isFromBeforeUpdate(m.Name):
			nodes.Migrated++
		default:
			nodes.Earlier = append(nodes.Earlier, m.Name)
		}
	}

	if isEstimate && isUpdated && role == cluster.RoleNode {
		nodes.Migrated += p.countUnlistedSuccessors() + p.countSingleSurges(f.Problem)
	}

	// The control plane has a fixed size. A successor may not be launched yet, or be running beside its predecessor until the cleanup.
	if isUpdated && role == cluster.RoleControlPlane {
		nodes.Migrated = max(f.Problem.SizeOf(role)-len(nodes.Earlier), 0)
	}

	return nodes
}

// countSingleSurges counts the successors that are launched one at a time, and whose predecessors still run. p.Detached lacks those.
func (p *Position) countSingleSurges(problem plan.Problem) (n int) {
	if p.Pass.Direction != journal.Forward || problem.Via == plan.Lab {
		return 0
	}

	for _, a := range p.OpenReplacements() {
		surges := slices.ContainsFunc(problem.Groups, func(g plan.Group) bool {
			return g.Name == a.Group && g.Role == cluster.RoleNode && g.RollingUpdate.Surge > 0
		})
		if surges && !a.Manual && !slices.Contains(p.Detached, a.Node) && !p.Terminating[a.Node] {
			n++
		}
	}

	return n
}

// countUnlistedSuccessors corrects the estimate of the migrated workers. The successors of the workers that the current step has detached
// are not among p.Nodes. Those of the workers that an earlier step has detached are, so their terminations stand for no further one.
func (p *Position) countUnlistedSuccessors() (n int) {
	for _, id := range p.Detached {
		if !slices.Contains(p.DetachedBefore, id) {
			n++
		}
	}
	for _, id := range p.DetachedBefore {
		if p.Terminating[id] && p.BeforeUpdate[id] {
			n--
		}
	}

	return n
}

// countPlannedReplacements returns how many different nodes of a role a plan replaces up to a step.
func countPlannedReplacements(f plan.File, role cluster.Role, step int) (n int) {
	for _, s := range f.Steps[:step] {
		if s.ID.Replaces() == role {
			n += s.Cost.Replaced
		}
	}

	return min(n, f.Problem.SizeOf(role))
}
