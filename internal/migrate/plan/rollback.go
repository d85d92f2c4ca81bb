package plan

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
)

// PlannedRollback is how to return to the initial state after a step of a plan.
type PlannedRollback struct {
	After int `json:"after"` // the step after which it starts
	// Steps are IDs in order; empty if there is no rollback.
	Steps         []StepID `json:"steps"`
	States        int      `json:"states,omitempty"` // number of states in which it was proven
	WhyImpossible string   `json:"none,omitempty"`   // empty if a rollback exists
}

// findRollbacks finds the cheapest safe rollback after each step.
func (p *Problem) findRollbacks(ctx context.Context, steps []Step, w walkResult) []PlannedRollback {
	var all []PlannedRollback
	n := w.root
	walker := &searcher{p: p, steps: steps, explorer: newExplorer(ctx, p)}
	origin := p.firstStartState()
	var deletion StepID // the ID of the first step that deletes what a rollback needs
	for i, t := range steps {
		if n = walker.successor(n, i); n == nil {
			return all // out of time; the plan itself has been proven
		}
		if deletion == "" && t.Irreversible {
			deletion = t.ID
		}
		if deletion != "" {
			all = append(all, PlannedRollback{After: i + 1, Steps: []StepID{}, WhyImpossible: p.whyNoRollback(deletion)})
			continue
		}
		begin := &searchNode{runs: n.runs}
		back := PlannedRollback{After: i + 1, Steps: []StepID{}}
		if p.To == cluster.Gossip {
			back.WhyImpossible = p.whyNoRollback(t.ID)
			all = append(all, back)
			continue
		}
		way, states, err := p.searchRollback(ctx, begin, origin, p.rollbackSteps())
		if ctx.Err() != nil {
			return all // out of time, which does not mean that there is no rollback
		}
		if err != nil {
			back.WhyImpossible = p.whyNoRollback(t.ID)
		}
		back.Steps = lists.Map(way, func(t Step) StepID { return t.ID })
		back.States = states
		all = append(all, back)
	}
	return all
}

// errNoRollback means that no order of rollback steps is safe.
var errNoRollback = errors.New("there is no rollback in which every node can always reach the API")

// searchRollback finds the cheapest safe steps from a search node to a state that [isRestored] accepts for target, and
// the number of states checked.
func (p *Problem) searchRollback(ctx context.Context, begin *searchNode, target State, by []Step) ([]Step, int, error) {
	s := &searcher{p: p, steps: by, explorer: newExplorer(ctx, p), target: &target}
	end, err := s.search(begin, func(at State) bool { return isRestored(target, at) })
	switch {
	case err != nil:
		return nil, 0, err
	case end == nil:
		return nil, 0, errNoRollback
	}
	order := s.reorder(begin, end.path())
	s.states = 0
	for at, k := 0, begin; k != nil && at < len(order); at++ {
		k = s.successor(k, order[at])
	}
	return s.stepsAtIndices(order), s.states, nil
}

// mayLackAPI reports whether the API may be down for good at a node of the search for a rollback to target. A control-plane node can
// fail or be terminated at any time, and a successor from the migration's launch template may never come up. One from the restored
// template does. So a rollback that is found needs no API until it has restored that template.
func (n *searchNode) mayLackAPI(target State) bool {
	return slices.ContainsFunc(n.runs, func(r run) bool { return !controlPlaneRestored(target, r.nominal) })
}

// hasOtherClass reports whether the spec has another class of load balancer than in target. The control plane's configuration names
// the load balancer, so launch templates that were restored now would differ from those of the nodes that the migration has not reached.
func (n *searchNode) hasOtherClass(target State) bool {
	return slices.ContainsFunc(n.runs, func(r run) bool { return r.nominal.SpecHasClassic != target.SpecHasClassic })
}

// restoreTarget returns the configuration that a restore leads to: the one that the plan
// started with, or a gossip cluster's where gossip is the target.
func (p *Problem) restoreTarget() State {
	s := p.firstStartState()
	if p.To == cluster.Gossip {
		s.SpecDNSNone, s.SpecHasAgent, s.ControlPlaneTemplateNoGossip, s.WorkerTemplates, s.WorkersCanListInstances, s.DNSControllerDeployed = false, false, false, ClassSet(Gossip), true, true
		s.ControlPlaneOldNodeup, s.ControlPlaneRoleLacksRandom = false, false // whichever kOps restores, the role fits its nodeup
	}
	return s
}

// rollbackSteps returns the steps that a rollback may use: those that restore, and the temporary changes that they
// need.
func (p *Problem) rollbackSteps() []Step {
	return lists.Map(p.stepsUsedIn(inRollback), p.forRollback)
}

// KeptNodes describes the nodes that a rollback does not replace.
const KeptNodes = "nodes that already match the restored launch templates are kept"

// forRollback rewords a roll for a rollback, where many nodes may never have been replaced.
func (p *Problem) forRollback(t Step) Step {
	switch {
	case t.ID.IsCanary() && p.LaunchesAnyTogether():
		t.Title = "launch one worker in each instance group that has no old one left"
	case t.ID.ReplacesAll(cluster.RoleNode):
		t.Title = "replace the migrated workers, " + p.describePace()
		t.how = p.replaceWorkersOnAWS()
		t.Why = KeptNodes
	case t.ID.ReplacesAll(cluster.RoleControlPlane):
		t.Title = "replace the migrated control-plane nodes, one at a time"
		t.Why = KeptNodes
	}
	return t
}

// TemplatesRestored reports whether a role's launch templates in s match the prior configuration.
func (p Problem) TemplatesRestored(s State, role cluster.Role) bool {
	if role == cluster.RoleControlPlane {
		return controlPlaneRestored(p.restoreTarget(), s)
	}
	return s.WorkerTemplates&^p.restoreTarget().WorkerTemplates == 0
}

// remainingCostTo returns a lower bound on the nodes replaced, risk and minutes of a rollback from s to origin.
func (p *Problem) remainingCostTo(origin, s State) (c Cost) {
	if s.RunningWorkers != origin.RunningWorkers {
		t := s
		t.WorkerTemplates = origin.WorkerTemplates
		c.Replaced, c.Risk = p.outdatedWorkers(t), 1
	}
	if n := int(s.ControlPlane.WithoutGossip()); n > 0 && origin.ControlPlane.WithoutGossip() == 0 {
		c = c.plus(Cost{n, 2, p.minutesPerControlPlaneNode() * n})
	}
	workers, controlPlane := s.WorkerTemplates != origin.WorkerTemplates, !controlPlaneRestored(origin, s)
	for _, updates := range []bool{workers || controlPlane, workers && controlPlane && p.Via != Kops} { // via kOps, one update may restore both
		if updates {
			c = c.plus(Cost{0, 4, 3})
		}
	}
	for _, differs := range []bool{
		s.SpecDNSNone != origin.SpecDNSNone, s.SpecHasAgent != origin.SpecHasAgent, s.TemporaryRecord != origin.TemporaryRecord,
		s.anyRoleHasTemporaryIAMPolicy() != origin.anyRoleHasTemporaryIAMPolicy(), s.DNSControllerProtected != origin.DNSControllerProtected,
		s.SpecHasClassic != origin.SpecHasClassic,
	} {
		if differs {
			c = c.plus(Cost{0, 1, 1})
		}
	}
	return c
}

// isRestored reports whether s is equivalent to origin for every node: the nodes and what they read are the same. A
// port that is still exposed, or a floating IP that is still assigned, is harmless.
func isRestored(origin, s State) bool {
	return isClassicRestored(origin, s) && s.SpecDNSNone == origin.SpecDNSNone && s.WorkerTemplates == origin.WorkerTemplates && s.RunningWorkers == origin.RunningWorkers &&
		controlPlaneRestored(origin, s) && (s.ControlPlane.WithoutGossip() == 0) == (origin.ControlPlane.WithoutGossip() == 0) &&
		s.TemporaryRecord == origin.TemporaryRecord && s.anyRoleHasTemporaryIAMPolicy() == origin.anyRoleHasTemporaryIAMPolicy() && s.WorkersCanListInstances == origin.WorkersCanListInstances &&
		s.DNSControllerDeployed == origin.DNSControllerDeployed && s.SpecHasAgent == origin.SpecHasAgent && s.BoothookMissing == origin.BoothookMissing &&
		s.DNSControllerProtected == origin.DNSControllerProtected && s.DNSControllerPruning == (origin.DNSControllerPruning && origin.DNSControllerProtected)
}
