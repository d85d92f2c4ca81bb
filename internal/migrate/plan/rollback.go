package plan

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// PlannedRollback is how to return to the initial state after a step of a plan.
type WayBack struct {
	After int `json:"after"` // the step after which it starts
	// Steps are IDs in order; empty if there is no rollback.
	Steps  []StepID `json:"steps"`
	States int      `json:"states,omitempty"` // number of states in which it was proven
	None   string   `json:"none,omitempty"`   // empty if a rollback exists
}

// findRollbacks finds the cheapest safe rollback after each step.
func (p *Problem) rollbacks(ctx context.Context, steps []Step, w proof) []WayBack {
	var all []WayBack
	n := w.beginning
	walker := &searcher{p: p, steps: steps, explorer: newExplorer(ctx, p)}
	origin := p.origin()
	var deletion StepID // the ID of the first step that deletes what a rollback needs
	for i, t := range steps {
		if n = walker.successor(n, i); n == nil {
			return all // out of time; the plan itself has been proven
		}
		if deletion == "" && t.Irreversible {
			deletion = t.ID
		}
		if deletion != "" {
			all = append(all, WayBack{After: i + 1, Steps: []StepID{}, None: p.whyNoRollback(deletion)})
			continue
		}
		begin := &node{runs: n.runs}
		back := WayBack{After: i + 1, Steps: []StepID{}}
		if p.To == cluster.Gossip {
			back.None = p.whyNoRollback(t.ID)
			all = append(all, back)
			continue
		}
		way, states, err := p.searchBack(ctx, begin, origin, p.rollbackSteps())
		if ctx.Err() != nil {
			return all // out of time, which does not mean that there is no rollback
		}
		if err != nil {
			back.None = p.whyNoRollback(t.ID)
		}
		for _, t := range way {
			back.Steps = append(back.Steps, t.ID)
		}
		back.States = states
		all = append(all, back)
	}
	return all
}

// errNoRollback means that no order of rollback steps is safe.
var errNoWayBack = errors.New("there is no rollback in which every node can always reach the API")

// searchRollback finds the cheapest safe steps from a search node to a state that [isRestored] accepts for target, and
// the number of states checked.
func (p *Problem) searchBack(ctx context.Context, begin *node, target State, by []Step) ([]Step, int, error) {
	s := &searcher{p: p, steps: by, explorer: newExplorer(ctx, p), target: &target}
	end, err := s.search(begin, func(at State) bool { return restored(target, at) })
	switch {
	case err != nil:
		return nil, 0, err
	case end == nil:
		return nil, 0, errNoWayBack
	}
	order := s.reorder(begin, end.path())
	s.states = 0
	for at, k := 0, begin; k != nil && at < len(order); at++ {
		k = s.successor(k, order[at])
	}
	return s.pickSteps(order), s.states, nil
}

// prior returns the configuration that a restore leads to: the one that the plan
// started with, or a gossip cluster's where gossip is the target.
func (p *Problem) prior() State {
	s := p.origin()
	if p.To == cluster.Gossip {
		s.None, s.Agent, s.Quiet, s.Templates, s.Lookup, s.Controller = false, false, false, Set(Gossip), true, true
		s.ControlPlaneOldNodeup, s.ControlPlaneDenied = false, false // whichever kOps restores, the role fits its nodeup
	}
	return s
}

// rollbackSteps returns the steps that a rollback may use: those that restore, and the temporary changes that they
// need.
func (p *Problem) rollbackSteps() []Step {
	all := p.stepsUsedIn(inRollback)
	for i := range all {
		all[i] = p.forRollback(all[i])
	}
	return all
}

// describeKeptNodes describes the nodes that a rollback does not replace.
func (p *Problem) keptNodes() string {
	if p.Via == Lab || p.Cloud != cluster.AWS {
		return "nodes that already match the restored launch templates are kept"
	}
	return "nodes that already match the restored launch templates are kept, although kops rolling-update lists them as NeedsUpdate"
}

// keptNodesNote describes the nodes that a rollback keeps, if it replaces any.
func (p *Problem) keptNote(w WayBack) []string {
	if !slices.ContainsFunc(w.Steps, func(id StepID) bool { return id.Replaces() != "" && !id.IsCanary() }) {
		return nil
	}
	return []string{p.keptNodes()}
}

// forRollback rewords a roll for a rollback, where many nodes may never have been replaced.
func (p *Problem) forRollback(t Step) Step {
	switch {
	case t.ID.ReplacesAll(cluster.RoleNode):
		t.Title = "replace the migrated workers, " + p.pace()
		t.Why = p.keptNodes()
	case t.ID.ReplacesAll(cluster.RoleControlPlane):
		t.Title = "replace the migrated control-plane nodes, one at a time"
		t.Why = p.keptNodes()
	}
	return t
}

// TemplatesRestored reports whether a role's launch templates in s match the prior configuration.
func (p Problem) Restored(s State, role cluster.Role) bool {
	if role == cluster.RoleControlPlane {
		return controlPlaneRestored(p.prior(), s)
	}
	return s.Templates&^p.prior().Templates == 0
}

// remainingCostTo is [Problem.remainingCost] for a rollback to origin.
func (p *Problem) remainingCostTo(origin, s State) (c Cost) {
	if s.Live != origin.Live {
		t := s
		t.Templates = origin.Templates
		c.Replaced, c.Risk = p.outdated(t), 1
	}
	if n := int(s.Members.quiet()); n > 0 && origin.Members.quiet() == 0 {
		c = c.plus(Cost{n, 2, minutesPerMember * n})
	}
	for _, differs := range []bool{s.Templates != origin.Templates, !controlPlaneRestored(origin, s)} {
		if differs {
			c = c.plus(Cost{0, 4, 3})
		}
	}
	for _, differs := range []bool{s.None != origin.None, s.Agent != origin.Agent, s.Bridge != origin.Bridge, s.hasPolicy() != origin.hasPolicy(), s.Kept != origin.Kept} {
		if differs {
			c = c.plus(Cost{0, 1, 1})
		}
	}
	return c
}

// isRestored reports whether s is equivalent to origin for every node: the nodes and what they read are the same. A
// port that is still exposed, or a floating IP that is still assigned, is harmless.
func restored(origin, s State) bool {
	return s.None == origin.None && s.Templates == origin.Templates && s.Live == origin.Live &&
		controlPlaneRestored(origin, s) && (s.Members.quiet() == 0) == (origin.Members.quiet() == 0) &&
		s.Bridge == origin.Bridge && s.hasPolicy() == origin.hasPolicy() && s.Lookup == origin.Lookup &&
		s.Controller == origin.Controller && s.Agent == origin.Agent && s.BoothookMissing == origin.BoothookMissing &&
		s.Kept == origin.Kept && s.Pruning == (origin.Pruning && origin.Kept)
}
