package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// StepsToRun returns the steps, with the first one that has no rollback marked as irreversible and as needing approval,
// and with the reason added. A new plan stores its steps like that. A stored plan may lack that, and its checksum
// forbids changing it.
func (pl Plan) StepsToRun() []Planned {
	i := pl.firstWithoutRollback() - 1
	if i < 0 || i >= len(pl.Steps) || pl.Steps[i].Irreversible {
		return pl.Steps
	}
	steps := slices.Clone(pl.Steps)
	s := &steps[i]
	s.NeedsApproval, s.Irreversible = true, true
	s.Why += "; there is no rollback afterwards, because " + pl.Problem.whyNoRollback(s.ID)
	return steps
}

// RollbacksToOffer returns the rollback after each step, with all the steps that it would run.
func (pl Plan) RollbacksToOffer() []PlannedRollback {
	all := pl.possibleRollbacks()
	for i := range all {
		r := &all[i]
		if r.WhyImpossible != "" || r.After < 0 || r.After > len(pl.Steps) {
			continue
		}

		r.Steps = slices.Clone(r.Steps)
		for _, t := range pl.cleanupSteps(r.Steps, r.After, 0) {
			r.Steps = append(r.Steps, t.ID)
		}
	}

	return all
}

// possibleRollbacks returns what the search has found after each step, with the rollbacks marked as impossible whose new nodes would not
// work. As with [Plan.StepsToRun], a new plan stores them like that.
func (pl Plan) possibleRollbacks() []PlannedRollback {
	all, why := slices.Clone(pl.Rollbacks), ""
	for i := range min(len(all), len(pl.Steps)) {
		if why = cmp.Or(why, pl.Problem.whyNoPreviousNodes(pl.Steps[i].ID.Replaces())); why != "" && all[i].WhyImpossible == "" {
			all[i] = PlannedRollback{After: all[i].After, Steps: []StepID{}, WhyImpossible: why}
		}
	}
	return all
}

// whyNoPreviousNodes says why the nodes of a role that a rollback launches would not work; empty if they would.
func (p *Problem) whyNoPreviousNodes(role cluster.Role) string {
	return p.WhyNoNewNodes(role, p.PreviousKops)
}

// WhyNoNewNodes says why a node of a role that a version of kOps launches today would not work; empty if it would.
func (p *Problem) WhyNoNewNodes(role cluster.Role, version string) string {
	const cause = "on Hetzner, whose API has changed"
	switch {
	case p.Via == Lab, role == "":
	case role == cluster.RoleControlPlane && kops.StartsNoControlPlane(p.Cloud, version):
		return fmt.Sprintf("a new control-plane node of kOps %s does not start %s", cmp.Or(version, "before 1.36.2"), cause)
	case kops.InitializesNoNode(p.Cloud, version) && !p.OwnCloudController:
		return fmt.Sprintf("the cloud controller manager of kOps %s initializes no new node %s", version, cause)
	}
	return ""
}

// firstWithoutRollback returns the number of the first step after which the search found no rollback; 0 if there is none.
func (pl Plan) firstWithoutRollback() int {
	for _, w := range pl.possibleRollbacks() {
		if w.WhyImpossible != "" {
			return w.After
		}
	}
	return 0
}

// whyNoRollback explains why there is no rollback after a step.
func (p *Problem) whyNoRollback(stepID StepID) string {
	if what := stepID.traits().deletes; what != "" {
		return fmt.Sprintf("step %s deletes %s, which a rollback needs", stepID, what)
	}
	switch {
	case p.To == cluster.Gossip:
		return fmt.Sprintf("this plan is itself a return to gossip; to go to %s again, make a new plan", DNSMode(p.From))
	case p.whyNoPreviousNodes(stepID.Replaces()) != "":
		return p.whyNoPreviousNodes(stepID.Replaces())
	case len(p.Starts) == 0: // only in a damaged file
	case p.firstStartState().WorkerTemplates.Has(Unresolved):
		return "the workers' previous launch templates have no API address, so workers launched from them would never join"
	case p.firstStartState().RunningWorkers&^p.firstStartState().WorkerTemplates != 0 && stepID.Replaces() == cluster.RoleNode:
		return "some workers were already outdated when the plan was made, and a rollback cannot launch such workers again"
	case p.firstStartState().RunningWorkers == 0:
		return "the cluster has no worker; if you start one worker first, the plan has a rollback"
	case p.UpdatesAllRoles() && p.firstStartState().WorkerTemplates.Has(Gossip) && stepID.Updates() != "":
		return "kOps would restore all instance groups at once, so new workers would need gossip while the control plane may no longer run it"
	}
	return errNoRollback.Error()
}

// DescribeRollbackStep returns a step of a rollback that the plan has stored by its ID. That of an unknown step is also its title.
func (p Problem) DescribeRollbackStep(id StepID) Planned {
	for _, t := range append(p.rollbackSteps(), unexposeStep(&p), unassignStep) {
		if t.ID == id {
			return Planned{ID: id, Title: t.Title, Why: t.Why, Reverts: true, Cost: t.Cost, Downtime: p.Downtime(id)}
		}
	}

	return Planned{ID: id, Title: string(id), Reverts: true}
}

// RollbackTitle returns the title of a rollback step, or its ID if the step is unknown.
func (p Problem) RollbackTitle(id StepID) string { return p.DescribeRollbackStep(id).Title }
