package plan

import (
	"container/heap"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// goal reports whether a state satisfies what is searched for.
type goal func(s State) bool

// IsGoal reports whether the migration is complete in s.
func (p *Problem) IsGoal(s State) bool {
	want := ClassSet(p.targetClass())
	if s.WorkerTemplates != want || s.RunningWorkers != want || s.TemporaryRecord || s.anyRoleHasTemporaryIAMPolicy() || s.DNSControllerProtected {
		return false
	}
	classic := s.ClassicLBExists && !p.keepsClassic(s)
	s.WorkersCanListInstances = s.WorkersCanListInstances && !p.UpdatesAllRoles() && !p.OwnRoles // in those cases the permission ends with the machines, or kOps never revokes it
	switch p.To {
	case cluster.Gossip:
		return !s.SpecDNSNone && !s.ControlPlaneTemplateNoGossip && s.ControlPlane.WithoutGossip() == 0 && s.DNSControllerDeployed && !s.DNSControllerPruning
	case cluster.Hybrid:
		return !s.SpecDNSNone && !s.ControlPlaneTemplateNoGossip && !s.WorkersCanListInstances && !classic && !s.ControlPlaneOldNodeup
	default:
		return s.SpecDNSNone && s.ControlPlaneTemplateNoGossip && s.ControlPlane.WithGossip() == 0 && !s.DNSControllerDeployed && !s.DNSControllerPruning &&
			!s.WorkersCanListInstances && !classic && !p.hasPortsToClose(s) && !s.OldTemplateVersionsExist
	}
}

// searchNode is a node of the search tree: every state that is possible after a sequence of steps.
type searchNode struct {
	runs   []run
	cost   Cost
	bound  uint64 // cost so far plus the lower bound of what is left, as a weight
	parent *searchNode
	step   int // index of the step that led here
	order  int // insertion order; breaks ties
}

// excused returns the violations that predate the plan and that no step has repaired yet, from any start state.
func (n *searchNode) excused() (all breaches) {
	for _, r := range n.runs {
		all |= r.excused
	}
	return all
}

// path returns the indices of the steps that led to a search node.
func (n *searchNode) path() (steps []int) {
	for ; n.parent != nil; n = n.parent {
		steps = append(steps, n.step)
	}
	slices.Reverse(steps)
	return steps
}

// key identifies the search node: nodes with equal keys have the same future.
func (n *searchNode) key() string {
	var b []byte
	for _, r := range n.runs {
		b = binary.LittleEndian.AppendUint64(b, uint64(r.excused))
		b = binary.LittleEndian.AppendUint64(b, r.start.key())
		b = binary.LittleEndian.AppendUint64(b, r.nominal.key())
		b = binary.LittleEndian.AppendUint64(b, uint64(len(r.reach)))
		for _, k := range r.reach {
			b = binary.LittleEndian.AppendUint64(b, k)
		}
	}
	return string(b)
}

type searchNodeHeap []*searchNode

func (f searchNodeHeap) Len() int { return len(f) }
func (f searchNodeHeap) Less(i, j int) bool {
	if f[i].bound != f[j].bound {
		return f[i].bound < f[j].bound
	}
	return f[i].order < f[j].order
}
func (f searchNodeHeap) Swap(i, j int) { f[i], f[j] = f[j], f[i] }
func (f *searchNodeHeap) Push(x any)   { *f = append(*f, x.(*searchNode)) }
func (f *searchNodeHeap) Pop() any {
	old := *f
	n := old[len(old)-1]
	*f = old[:len(old)-1]
	return n
}

// errTooManyStates ends a search that reached its limit of visits.
var errTooManyStates = errors.New("the search for a plan stopped: too many states; migrate in stages, with --to hybrid first")

// A searcher looks for the cheapest sequence of steps to a goal.
type searcher struct {
	p        *Problem
	steps    []Step
	explorer *explorer
	states   int    // states explored so far
	target   *State // where a rollback leads; nil when searching for the problem's goal
}

// root returns the root of the search. What is already violated there is excused
// until a step repairs it. Check explorer.err before using it.
func (s *searcher) root(starts []Start) *searchNode {
	n := &searchNode{}
	for _, st := range starts {
		s.explorer.target = func(int) breaches { return ^breaches(0) }
		reach := s.explorer.explore(st.State, []uint64{st.State.key()}, nil, true)
		// A violation that events alone can cause is not held against any step.
		excused := s.p.violations(st.State, st.State) | s.explorer.found
		n.runs = append(n.runs, run{start: st.State, nominal: st.State, reach: reach, excused: excused})
	}
	return n
}

// search returns the cheapest search node whose states all satisfy the goal, or nil if there is none.
func (s *searcher) search(begin *searchNode, reached goal) (*searchNode, error) {
	var open searchNodeHeap
	done := make(map[string]bool)
	begin.bound = s.lowerBound(begin)
	heap.Push(&open, begin)
	order := 0
	for open.Len() > 0 && !s.explorer.cutShort {
		n := heap.Pop(&open).(*searchNode)
		key := n.key()
		if done[key] {
			continue
		}
		done[key] = true
		if n.allStatesSatisfy(reached) {
			return n, nil
		}
		for i := range s.steps {
			if next := s.successor(n, i); next != nil && (!s.steps[i].ID.traits().comesLast || next.allStatesSatisfy(reached)) {
				order++
				next.order = order
				heap.Push(&open, next)
			}
		}
	}
	return nil, s.explorer.err()
}

func (n *searchNode) allStatesSatisfy(reached goal) bool {
	for _, r := range n.runs {
		if !reached(r.nominal) {
			return false
		}
		for _, k := range r.reach {
			if !reached(stateOf(k)) {
				return false
			}
		}
	}
	return true
}

// successor returns the search node after one step. It returns nil if the step's preconditions are met from no start
// state, if the step changes nothing, or if an invariant would be violated.
func (s *searcher) successor(n *searchNode, step int) *searchNode {
	t := s.steps[step]
	if s.target != nil && (t.ID.NeedsAPI() && n.mayLackAPI(*s.target) || t.ID.Restores() != "" && n.hasOtherClass(*s.target)) {
		return nil
	}
	next := &searchNode{parent: n, step: step}
	changed := false
	var cost Cost
	for _, r := range n.runs {
		if t.unmetPrecondition(s.p, r.nominal) != "" {
			continue // if this was the start, the plan stops here
		}
		after := s.explorer.runNominal(r.nominal, t)
		changed = changed || after != r.nominal || s.changesReachableState(t, r)
		next.runs = append(next.runs, run{start: r.start, nominal: after})
		cost = fieldwiseMaxCost(cost, s.p.stepCost(t, r.nominal))
	}
	if !changed {
		return nil
	}
	i := 0
	for _, r := range n.runs {
		if t.unmetPrecondition(s.p, r.nominal) != "" {
			continue
		}
		s.explorer.target = r.violationsToCheck
		ends := s.explorer.explore(r.start, r.reach, s.steps[step:step+1], false)
		s.states += len(s.explorer.visits)
		if s.explorer.found != 0 || s.explorer.cutShort {
			return nil
		}
		next.runs[i].reach, next.runs[i].excused = ends, s.p.stillExcused(r, ends)
		i++
	}
	next.runs = distinctRuns(next.runs)
	next.cost = n.cost.plus(cost)
	next.bound = next.cost.weight() + s.lowerBound(next)
	return next
}

// violationsToCheck returns the violations to look for during and after the run's next step.
func (r run) violationsToCheck(int) breaches { return ^r.excused }

// stillExcused returns the violations that predate the plan in r and remain in at least one of the packed states.
func (p *Problem) stillExcused(r run, states []uint64) (left breaches) {
	for _, k := range states {
		if left == r.excused {
			break
		}
		left |= r.excused & p.violations(r.start, stateOf(k))
	}
	return left
}

// changesReachableState reports whether a step changes any reachable state, even if it changes
// nothing where no event occurred.
func (s *searcher) changesReachableState(t Step, r run) bool {
	for _, k := range r.reach {
		at := stateOf(k)
		if at.ControlPlaneDown == 0 && t.unmetPrecondition(s.p, at) == "" && s.explorer.runNominal(at, t) != at {
			return true
		}
	}
	return false
}

// distinctRuns drops the search runs that repeat another's start state, reachable states and preexisting violations.
func distinctRuns(runs []run) []run {
	var out []run
	seen := make(map[string]bool)
	for _, r := range runs {
		k := (&searchNode{runs: []run{r}}).key()
		if !seen[k] {
			seen[k] = true
			out = append(out, r)
		}
	}
	return out
}

func (p *Problem) stepCost(t Step, from State) Cost {
	c := t.Cost
	switch {
	case t.ID.ReplacesAll(cluster.RoleNode):
		switch c.Replaced = p.outdatedWorkers(from); c.Replaced {
		case 0:
			c.Minutes = 0
		case p.workerCount():
		default: // some workers are new already, so no canary step precedes this one
			canaries, rest := p.rollMinutes(from.RunningWorkers &^ from.WorkerTemplates)
			c.Minutes = canaries + rest
		}
	case t.ID.ReplacesAll(cluster.RoleControlPlane):
		old := from.ControlPlane.WithGossip()
		if !from.ControlPlaneTemplateNoGossip {
			old = from.ControlPlane.WithoutGossip()
		}
		c.Replaced, c.Minutes = int(old), p.minutesPerControlPlaneNode()*int(old)
	}
	return c
}

// outdatedWorkers returns the number of workers that a roll would replace.
func (p *Problem) outdatedWorkers(s State) (n int) {
	if s.RunningWorkers == s.WorkerTemplates && s.RunningWorkers.Len() == 1 {
		return 0
	}
	counted := p.workersByClass()
	for c := range (s.RunningWorkers &^ s.WorkerTemplates).Each {
		n += counted[c]
	}
	if n == 0 || s.RunningWorkers&^s.WorkerTemplates&^p.firstStartState().RunningWorkers != 0 {
		return p.workerCount() // a class that the plan itself introduced was not counted
	}
	return n
}

// workersByClass returns the number of workers of each class (how they find the API), as observed.
func (p *Problem) workersByClass() (n [classCount]int) {
	for _, g := range p.GroupsWithRole(cluster.RoleNode) {
		for c := range classCount {
			n[c] += g.Live[p.NameOf(c)]
		}
	}
	return n
}

func fieldwiseMaxCost(a, b Cost) Cost {
	return Cost{max(a.Replaced, b.Replaced), max(a.Risk, b.Risk), max(a.Minutes, b.Minutes)}
}

// reorder swaps adjacent steps into the order of stepTable where both orders are safe and equivalent, so that the plan stays
// proven at the same cost.
func (s *searcher) reorder(begin *searchNode, steps []int) []int {
	for swapped := true; swapped; {
		swapped = false
		n := begin
		for i := 0; i+1 < len(steps); i++ {
			a, b := steps[i], steps[i+1]
			if stepRanks[s.steps[a].ID] > stepRanks[s.steps[b].ID] && s.commute(n, a, b) {
				steps[i], steps[i+1] = b, a
				swapped = true
			}
			if n = s.successor(n, steps[i]); n == nil {
				return steps // interrupted; the order so far is proven
			}
		}
	}
	return steps
}

// commute reports whether two steps are safe and equivalent in either order.
func (s *searcher) commute(n *searchNode, a, b int) bool {
	ba := s.successor(n, b)
	if ba == nil {
		return false
	}
	ab := s.successor(n, a)
	if ba, ab = s.successor(ba, a), s.successor(ab, b); ba == nil || ab == nil {
		return false
	}
	return ba.key() == ab.key() && ba.cost == ab.cost
}
