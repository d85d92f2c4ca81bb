package plan

import (
	"cmp"
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
)

// Rollback is a safe order of steps from the cluster's current state back to an earlier one.
type Rollback struct {
	// Steps are numbered from 1. None needs approval: asking for the rollback was the decision.
	Steps []Planned `json:"steps"`
	// States is the number of states in which every invariant was checked.
	States int `json:"states"`
	// Excused names the invariants that are already violated when the rollback begins.
	Excused []string `json:"excused,omitempty"`
}

// maxRollbackVisits bounds the search for a rollback, since the operator is waiting for the result.
const maxRollbackVisits = 1_000_000

// FindRollback finds the cheapest safe rollback from the cluster's current state to its state after step to, or to the
// plan's start if to is 0. now are the states that the cluster may be in, completed by [Problem.CompleteStates];
// reached is the last step that was started.
//
// It starts from the observed cluster, not from the plan, so it also works in the middle of a step. The error explains
// in one line why there is no rollback.
func (pl Plan) FindRollback(ctx context.Context, now []State, reached, to int) (Rollback, error) {
	p := pl.Problem
	p.visitLimit = maxRollbackVisits
	if to < 0 || to > reached || reached > len(pl.Steps) {
		return Rollback{}, fmt.Errorf("cannot roll back to step %d: the run has only reached step %d of %d", to, reached, len(pl.Steps))
	}
	for _, s := range pl.Steps[to:reached] {
		// For any other step that is marked irreversible the search decides: it may find a rollback while the step is incomplete.
		if what := s.ID.traits().deletes; what != "" {
			return Rollback{}, fmt.Errorf("%s: step %d (%s) deletes %s, which a rollback needs", cannotRollBackMessage(to), s.Number, s.ID, what)
		}
	}
	if n := len(now); n == 0 || n > MaxStarts {
		return Rollback{}, fmt.Errorf("%s: too much is unknown about the cluster (%d possible states; want 1 to %d)", cannotRollBackMessage(to), n, MaxStarts)
	}
	target, err := p.stateAfter(IDs(pl.Steps[:to]))
	if err != nil {
		return Rollback{}, err
	}
	if why := p.whyNodesCannotReturn(now, target); why != "" {
		return Rollback{}, fmt.Errorf("%s: %s", cannotRollBackMessage(to), why)
	}
	begin, err := p.rollbackRoot(ctx, now)
	if err != nil {
		return Rollback{}, fmt.Errorf("%s: %w", cannotRollBackMessage(to), err)
	}
	steps, states, err := p.searchRollback(ctx, begin, target, p.rollbackSteps())
	if err != nil {
		return Rollback{}, fmt.Errorf("%s: %w", cannotRollBackMessage(to), err)
	}
	w := Rollback{Steps: p.describeRollbackSteps(ctx, steps, begin), States: states}
	for _, t := range pl.cleanupSteps(IDs(w.Steps), reached, to) {
		w.Steps = append(w.Steps, Planned{
			Number: len(w.Steps) + 1, ID: t.ID, Reverts: true, Title: t.Title, Why: t.Why, Gates: []string{}, Effects: []string{}, Meanwhile: []string{}, How: t.how,
		})
	}
	for b := range begin.excused().each {
		w.Excused = append(w.Excused, b.invariant.String())
	}
	return w, nil
}

// whyNodesCannotReturn is [Problem.whyNoPreviousNodes] for the nodes that target has, and the cluster may lack. It includes one that was
// deleted and has no successor yet, which the rollback's update would create.
func (p *Problem) whyNodesCannotReturn(now []State, target State) (why string) {
	for _, s := range now {
		if s.ControlPlane.WithGossip() < target.ControlPlane.WithGossip() {
			why = cmp.Or(why, p.whyNoPreviousNodes(cluster.RoleControlPlane))
		}
		if s.RunningWorkers != target.RunningWorkers {
			why = cmp.Or(why, p.whyNoPreviousNodes(cluster.RoleNode))
		}
	}
	return why
}

func cannotRollBackMessage(toStep int) string {
	if toStep == 0 {
		return "cannot roll back"
	}
	return fmt.Sprintf("cannot roll back to step %d", toStep)
}

// stateAfter returns where steps lead from the first start if no event occurs.
func (p *Problem) stateAfter(steps []StepID) (State, error) {
	s := p.firstStartState()
	e := &explorer{p: p}
	for _, id := range steps {
		t, err := p.stepByID(id)
		if err != nil {
			return s, err
		}
		s = e.runNominal(s, t)
	}
	return s, nil
}

// rollbackRoot returns the root of a search that starts in any of the given states. [Privilege] and [ExternalClients]
// still compare with the state in which the plan began.
func (p *Problem) rollbackRoot(ctx context.Context, now []State) (*searchNode, error) {
	starts := lists.Map(now, func(s State) Start { return Start{State: s} })
	e := newExplorer(ctx, p)
	n := (&searcher{p: p, explorer: e}).root(starts)
	for i := range n.runs {
		n.runs[i].start = p.firstStartState()
		// An outage for external clients must not block the rollback of nodes.
		n.runs[i].excused |= p.violations(p.firstStartState(), n.runs[i].nominal) & externalClientOutage
	}
	return n, e.err()
}

// describeRollbackSteps describes a rollback's steps, starting at a search node.
func (p *Problem) describeRollbackSteps(ctx context.Context, steps []Step, begin *searchNode) []Planned {
	all := make([]Planned, 0, len(steps))
	s := &searcher{p: p, steps: steps, explorer: newExplorer(ctx, p)}
	w := walkResult{nominal: []State{begin.runs[0].nominal}}
	for i, n := 0, begin; n != nil && i < len(steps); i++ {
		s.states = 0
		if n = s.successor(n, i); n != nil {
			w.perStep, w.costs = append(w.perStep, s.states), append(w.costs, p.stepCost(steps[i], w.nominal[i]))
			w.nominal = append(w.nominal, n.runs[0].nominal)
		}
	}
	for i, t := range steps {
		if i+1 >= len(w.nominal) {
			break // out of time
		}
		t.NeedsApproval = false
		d := p.describeStep(i, t, w)
		d.Reverts = true
		all = append(all, d)
	}
	p.countCanaries(all)
	p.addCNIRollout(all)
	return all
}
