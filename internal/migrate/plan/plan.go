package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// Plan is the result of a search: steps and their proof, or why there are none.
type Plan struct {
	// BinaryVersion is the Muster version that made the plan; empty if unknown. The caller of [Find] sets it.
	BinaryVersion string `json:"program,omitempty"`
	// Earlier counts the ended runs that began with the cluster as it is now. After a rollback a cluster may be exactly as before,
	// and without this count its plan would have the ID of the run that has ended.
	Earlier int     `json:"earlierRuns,omitempty"`
	Problem Problem `json:"problem"`
	// Steps are in order; empty if there is nothing to do, or if Refused is set.
	Steps       []Planned         `json:"steps"`
	Cost        Cost              `json:"cost"`
	Replaced    Replacements      `json:"replacements"`
	Certificate *Certificate      `json:"certificate,omitempty"`
	Refused     *Refusal          `json:"refused,omitempty"`
	Rollbacks   []PlannedRollback `json:"rollback,omitempty"`
}

// Planned is a step at its place in a plan.
type Planned struct {
	Number        int    `json:"number"`
	ID            StepID `json:"id"`
	Title         string `json:"title"`
	Why           string `json:"why"`
	Temporary     bool   `json:"bridge,omitempty"`
	NeedsApproval bool   `json:"hold,omitempty"`
	Irreversible  bool   `json:"irreversible,omitempty"`
	Undo          StepID `json:"undo,omitempty"`
	// Reverts means that the step restores the prior configuration, in a rollback or in a plan to gossip, so it may
	// launch nodes that gossip.
	Reverts bool `json:"back,omitempty"`
	// Last means that the step completes a migration, or a rollback of all of it. Only a run sets it.
	Last bool `json:"-"`
	// Downtime is the API downtime that it causes; see [Problem.Downtime].
	Downtime Downtime `json:"downtime,omitzero"`
	// Keeps has the sorted IDs of the nodes that a step of a rollback does not replace, because they are from before the run's update. They
	// may differ from the restored launch templates, as they would without the run.
	Keeps []string `json:"keeps,omitempty"`

	// Gates are the conditions that must hold before the step.
	Gates []string `json:"gates"`
	// Effects are its phases, in order.
	Effects []string `json:"effects"`
	// Meanwhile lists events that may happen during it; all were explored.
	Meanwhile []string `json:"meanwhile"`
	// How lists the step's commands.
	How []string `json:"how"`

	Cost   Cost `json:"cost"`
	States int  `json:"states"` // number of states in which it was proven
	// After describes the cluster after it, if no event occurs.
	After string `json:"after"`
}

// Replacements counts the nodes that a plan replaces.
type Replacements struct {
	MaxPerWorker int `json:"maxPerWorker"`
	Workers      int `json:"workers"`
	ControlPlane int `json:"controlPlane"`
	Total        int `json:"total"`
}

// Refusal is why there is no plan.
type Refusal struct {
	// Invariant is the one that blocks; empty if none does.
	Invariant string `json:"invariant"`
	// Trace is the shortest counterexample for kOps's documented procedure.
	Trace []string `json:"story"`
	// Why is one sentence.
	Why string `json:"why"`
	// Settle lists observations that would allow a plan.
	Settle []string `json:"settle,omitempty"`
	// Alternatives lists the flags with which a plan exists, and what each costs.
	Alternatives []string `json:"ways,omitempty"`
}

// Find returns the cheapest plan, or a Plan with Refused set if there is none. The
// error means that the problem is invalid, or that the search was interrupted or
// has too many states.
func Find(ctx context.Context, p Problem) (Plan, error) {
	if err := p.validate(); err != nil {
		return Plan{}, err
	}
	for i := range p.Starts {
		p.Starts[i].State = p.withAppliedClass(p.Starts[i].State)
		p.Starts[i].Key = p.Starts[i].State.key()
	}
	if len(p.Blocked) > 0 {
		return Plan{Problem: p, Steps: []Planned{}, Refused: &Refusal{Why: strings.Join(p.Blocked, "; "), Trace: slices.Clone(p.Blocked)}}, nil
	}
	n, s, err := p.solve(ctx)
	if err != nil {
		return Plan{}, err
	}
	if n == nil {
		r, err := p.explainRefusal(ctx)
		return Plan{Problem: p, Steps: []Planned{}, Refused: &r}, err
	}
	s.explorer = newExplorer(ctx, &p)
	steps := s.stepsAtIndices(s.reorder(s.root(p.Starts), n.path()))
	return p.buildPlan(ctx, steps)
}

// solve searches for the cheapest safe steps that complete the migration. It returns their last search node, or nil.
func (p *Problem) solve(ctx context.Context) (*searchNode, *searcher, error) {
	s := &searcher{p: p, steps: p.forwardSteps(), explorer: newExplorer(ctx, p)}
	n, err := s.search(s.root(p.Starts), p.IsGoal)
	return n, s, err
}

func (s *searcher) stepsAtIndices(indices []int) []Step {
	return lists.Map(indices, func(i int) Step { return s.steps[i] })
}

// buildPlan proves a sequence of steps once more, as a whole, and describes it.
func (p *Problem) buildPlan(ctx context.Context, steps []Step) (Plan, error) {
	w := p.walkSteps(ctx, steps, false)
	if w.err != nil {
		return Plan{}, w.err
	}
	if len(w.found) > 0 || w.blockedAt >= 0 || !w.end.allStatesSatisfy(p.IsGoal) {
		return Plan{}, errors.New("the plan that was found failed its final check; this is a bug in Muster")
	}
	pl := Plan{Problem: *p, Steps: []Planned{}, Cost: w.end.cost}
	pl.Certificate = p.certify(w, steps)
	pl.Replaced = p.countReplacements(steps, w.nominal)
	for i, t := range steps {
		pl.Steps = append(pl.Steps, p.describeStep(i, t, w))
	}
	p.countCanaries(pl.Steps)
	pl.Cost.Minutes += p.addCNIRollout(pl.Steps)
	pl.Rollbacks = p.findRollbacks(ctx, steps, w)
	pl.Rollbacks = pl.possibleRollbacks()
	pl.Steps = pl.StepsToRun()
	return pl, nil
}

// certify summarizes what checking the steps has proven: the states, invariants, assumptions, risks and API downtime.
func (p *Problem) certify(w walkResult, steps []Step) *Certificate {
	c := &Certificate{States: w.states, Invariants: Invariants(), Assumptions: p.assumptions(), Risks: p.risks()}
	if len(steps) == 0 {
		c.States = len(w.root.runs[0].reach)
	}
	if w.worst < 1<<16 {
		c.WorstMargin = w.worst
		c.WorstAt = fmt.Sprintf("a worker with %s, at step %d", p.describeClasses(ClassSet(w.class)), w.at+1)
	}
	if len(steps) > 0 && w.end.runs[0].nominal.ClassicLBExists {
		c.Assumptions = append(c.Assumptions, "the Classic Load Balancer stays, because it has the only address of the API that every client can use")
	}
	c.Outages = p.announceDowntime(steps)
	broken, unknown := p.existingViolations(w.root)
	c.Excused, c.Risks = broken, append(c.Risks, unknown...)
	return c
}

// describeStep returns step t as the plan lists it at index i, with the cost and states that checking it (w) found.
func (p *Problem) describeStep(i int, t Step, w walkResult) Planned {
	from := w.nominal[i]
	d := Planned{
		Number: i + 1, ID: t.ID, Title: t.Title, Why: t.Why,
		Temporary: t.Temporary, NeedsApproval: t.NeedsApproval, Irreversible: t.Irreversible, Undo: t.Undo, Reverts: p.To == cluster.Gossip,
		Effects: []string{}, Meanwhile: []string{}, How: p.commands(t.ID),
		Cost: w.costs[i], States: w.perStep[i], After: p.describeState(w.nominal[i+1]),
	}
	d.Downtime = p.Downtime(t.ID)
	if t.Title == p.replaceControlPlaneNodesStepTitle(p.controlPlaneNodeCount()) { // some may be up to date already
		d.Title = p.replaceControlPlaneNodesStepTitle(d.Cost.Replaced)
	}
	d.Gates = lists.Map(t.preconditions, func(c condition) string { return c.text })
	d.Effects = lists.Union(d.Effects, p.describeChanges(t, from))
	d.Meanwhile = p.describePossibleEvents(from)
	return d
}

// countCanaries moves the canaries from the cost of roll-workers, where the search counts them, to the step that replaces them.
func (p *Problem) countCanaries(steps []Planned) {
	_, groups := p.countWorkerGroups() // where the successors are launched together, the canary replaces nothing
	var canary *Cost
	for i := range steps {
		switch cost := &steps[i].Cost; {
		case steps[i].ID.IsCanary():
			canary = cost
		case steps[i].ID.ReplacesAll(cluster.RoleNode) && canary != nil:
			canary.Replaced = min(groups, cost.Replaced)
			cost.Replaced -= canary.Replaced
			canary = nil
		}
	}
}

// describePossibleEvents lists what may happen in state s outside the plan's control, such as a node failure.
func (p *Problem) describePossibleEvents(s State) (names []string) {
	names = append(names, "any node reboots", "the autoscaler adds or removes a worker")
	var out []State
	for _, m := range events() {
		if out = m.next(p, s, out[:0]); len(out) > 0 && !m.byAutoscaler {
			names = append(names, m.text(p, s, out[0]))
		}
	}
	return names
}

// countReplacements follows each class of worker through the plan.
func (p *Problem) countReplacements(steps []Step, nominal []State) (r Replacements) {
	var rolled [classCount]int // replacements so far of a worker observed as a class
	var is [classCount]Class   // its current class
	for c := range classCount {
		is[c] = c
	}
	count := p.workersByClass()
	for i, t := range steps {
		switch {
		case t.ID.ReplacesAll(cluster.RoleNode):
			for c := range classCount {
				if !nominal[i].WorkerTemplates.Has(is[c]) {
					rolled[c]++
					for now := range nominal[i].WorkerTemplates.Each {
						is[c] = now
					}
				}
			}
		case t.ID.ReplacesAll(cluster.RoleControlPlane):
			r.ControlPlane += p.controlPlaneNodeCount()
			if nominal[i].ControlPlaneTemplateNoGossip && p.Endpoints == Balancer {
				r.ControlPlane -= int(nominal[i].ControlPlane.NoGossipKnown) // they stay
			}
		}
	}
	for c, n := range count {
		r.Workers += n * rolled[c]
		if n > 0 {
			r.MaxPerWorker = max(r.MaxPerWorker, rolled[c])
		}
	}
	r.Total = r.Workers + r.ControlPlane
	return r
}

// explainRefusal explains why there is no plan, by the invariant that kOps's documented procedure violates.
func (p *Problem) explainRefusal(ctx context.Context) (Refusal, error) {
	r := Refusal{Trace: []string{}, Why: "no order of steps is safe"}
	all, err := p.findViolations(ctx, p.documentedSteps())
	if err != nil {
		return r, err
	}
	if i := slices.IndexFunc(all, func(v Violation) bool { return v.Class == Unresolved.String() }); i > 0 {
		all = all[i:] // prefer what no order avoids
	}
	if len(all) > 0 {
		r.Invariant, r.Trace = all[0].Invariant, all[0].Trace
	}
	switch {
	case p.Endpoints == Balancer && !p.CreateBalancer && !p.firstStartState().NLBExists:
		r.Why = "the cluster has no load balancer that workers could use; add one with --create-balancer, or give workers the control plane's own addresses with --endpoints list"
		if r.Alternatives, err = p.describeAlternatives(ctx); err != nil {
			return r, err
		}
	case p.To == cluster.None && p.hasClassic() && !p.CreateBalancer && !p.firstStartState().NLBExists:
		r.Why = "kOps refuses None with a Classic Load Balancer; add an NLB with --create-balancer"
	case r.Invariant == Privilege.String():
		r.Why = "gossip needs cloud permissions that the workers do not have, and a plan never grants workers more"
	case p.NoTemporaryChanges:
		r.Why += " without temporary changes; leave out --no-bridge"
	}
	if len(p.Starts) < 2 {
		return r, nil
	}
	for _, start := range p.Starts {
		q := *p
		q.Starts = []Start{start}
		n, _, err := q.solve(ctx)
		if err != nil {
			return r, err
		}
		if n != nil {
			r.Settle = append(r.Settle, strings.Join(start.Assumes, " and "))
		}
	}
	if len(r.Settle) > 0 {
		r.Why = "whether a safe plan exists depends on facts that Muster could not read"
	}
	return r, nil
}

// documentedSteps returns the steps that kOps documents.
func (p *Problem) documentedSteps() []Step {
	steps := []Step{p.setDNSTypeNoneStep()}
	steps[0].preconditions = nil // kOps has no gates
	switch p.To {
	case cluster.Hybrid:
		steps = nil
	case cluster.Gossip:
		steps = []Step{p.revertDNSTypeToPrivateStep(), p.restoreControlPlaneTemplatesStep(), p.rollControlPlaneStep(), p.restoreWorkerTemplatesStep(), p.rollWorkersStep()}
		for i := range steps {
			steps[i].preconditions = nil
		}
		return steps
	}
	q := *p
	q.Via = Kops
	return append(steps, q.kopsReconcile()...)
}

// maxGroup is the largest number of nodes in a group, so that costs cannot overflow.
const maxGroup = 100_000

// SizeError means that a cluster is larger than the planner supports.
type SizeError struct {
	What string // what there is too much of
	Most int
}

func (e *SizeError) Error() string {
	return fmt.Sprintf("%s, and Muster plans for at most %s; scale it down first", e.What, humanize.Thousands(e.Most))
}

// CheckSize returns a [*SizeError] for the first limit that the cluster exceeds.
func (p *Problem) CheckSize() error {
	members := p.controlPlaneNodeCount()
	for _, s := range p.Starts {
		members = max(members, int(s.State.ControlPlane.Total())+int(s.State.ControlPlaneDown))
	}
	if members > MaxControlPlaneNodes {
		return &SizeError{fmt.Sprintf("cluster %s has %d control-plane nodes", p.Cluster, members), MaxControlPlaneNodes}
	}
	for _, g := range p.Groups {
		for _, n := range g.Live {
			if n > maxGroup {
				return &SizeError{fmt.Sprintf("instance group %s of %s has %s", g.Name, p.Cluster, humanize.Count(n, "node")), maxGroup}
			}
		}
	}
	return nil
}

func (p *Problem) validate() error {
	errs := []error{p.CheckSize()}
	if n := len(p.Starts); n == 0 || n > MaxStarts {
		errs = append(errs, fmt.Errorf("plan: %d states to start from; want 1 to %d", n, MaxStarts))
	}
	if !slices.Contains([]cluster.DNSMode{cluster.Gossip, cluster.Hybrid, cluster.None}, p.To) {
		errs = append(errs, fmt.Errorf("plan: --to %q; want hybrid, none or gossip", p.To))
	}
	if !slices.Contains(Executors(), p.Via) {
		errs = append(errs, fmt.Errorf("plan: --via %q; want kops, terraform or lab", p.Via))
	}
	if p.Endpoints != Balancer && p.Endpoints != Addresses {
		errs = append(errs, fmt.Errorf("plan: --endpoints %q; want load-balancer or list", p.Endpoints))
	}
	if p.MaxAway < 0 || p.MaxAwayPercent < 0 || p.MaxAwayPercent > 100 {
		errs = append(errs, fmt.Errorf("plan: --max-away %d or %d%%; want 1 or more, and at most 100%%", p.MaxAway, p.MaxAwayPercent))
	}
	if err := p.checkSoak(); err != nil {
		errs = append(errs, fmt.Errorf("plan: %w", err))
	}
	for _, g := range p.Groups {
		for class, n := range g.Live {
			if n < 0 {
				errs = append(errs, fmt.Errorf("plan: instance group %s has %d nodes of class %s; want 0 to %d", g.Name, n, class, maxGroup))
			}
		}
	}
	return errors.Join(errs...)
}
