package plan

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// Certificate is the evidence for a plan.
type Certificate struct {
	// States is the number of states in which every invariant was checked: all
	// that steps and events can reach, counted once per step.
	States int `json:"states"`
	// Invariants are the names of the invariants that hold in all of them.
	Invariants []string `json:"invariants"`
	// WorstMargin is the fewest working paths of any worker in any state; WorstAt
	// names the worker's class and the step.
	WorstMargin int    `json:"worstMargin"`
	WorstAt     string `json:"worstAt,omitempty"`
	// Outages announces the API downtime that cannot be avoided, one line for each
	// step that causes some.
	Outages []string `json:"outages,omitempty"`
	// Excused lists the violations that already existed when the plan began, in any of its start states.
	Excused []string `json:"excused,omitempty"`
	// Assumptions are the limits of the model.
	Assumptions []string `json:"assumptions"`
	// Risks are assumptions that nothing confirms, with what would settle each.
	Risks []string `json:"risks,omitempty"`
}

// Violation is a violated invariant, with the shortest counterexample.
type Violation struct {
	Invariant string   `json:"invariant"`
	Class     string   `json:"class,omitempty"` // the class of worker concerned, or control-plane
	Step      int      `json:"step"`            // in which it happens, from 1
	Trace     []string `json:"story"`           // events in order; the last line is the violation
}

// assumptions returns the limits of the model that apply to the problem.
func (p *Problem) assumptions() []string {
	all := []string{
		"no second control-plane node fails while one is down",
	}
	if p.Assumed != "" {
		all = append(all, "kOps "+p.Assumed+" last updated the cluster (Muster could not read the version)")
	}
	switch {
	case p.Via == Lab:
	case p.To == cluster.Gossip:
		all = append(all, "your previous kOps (--kops-before) configures gossip; if the API has an NLB, that means kOps 1.35 or older")
	case p.IsDirect():
		all = append(all, "every update during the "+p.Noun()+" uses kOps "+p.Release().String())
	default:
		all = append(all, "every update during the migration uses kOps 1.36: older versions lack hybrid mode, and newer ones refuse gossip")
	}
	if p.Via != Lab && p.From != cluster.None && p.To != cluster.Gossip {
		all = append(all, "nothing needs the names that dns-controller publishes for Services (muster explain MU328)")
	}
	if p.Endpoints == Addresses && p.Via == Kops && !p.ManagesFloatingIPs() {
		all = append(all, "you run the steps yourself: muster reconcile supports --endpoints list only on AWS without a load balancer, or with --via terraform")
	}
	if p.Endpoints == Balancer {
		if p.BalancerAddresses == 1 {
			all = append(all, "the load balancer keeps its only address")
		} else {
			all = append(all, "at most one of the load balancer's addresses changes during the migration")
		}
	}
	return all
}

// walkResult is the result of checking a sequence of steps.
type walkResult struct {
	states    int
	perStep   []int  // states by step
	costs     []Cost // by step, the highest of any start
	worst     int
	class     Class
	at        int                  // the step of the worst margin
	excused   map[State][]breaches // by start, before each step
	end       *searchNode
	nominal   []State // of the first start: before each step, and at the end
	blockedAt int     // the step that no run can start, or that was not fully explored; -1 if none
	found     []finding
	root      *searchNode
	err       error // why the walk was cut short; nothing is proven then
}

type finding struct {
	breach breach
	step   int
	start  State
}

// walkSteps applies the steps in order and checks every invariant in every reachable state. Unless all is set, it stops
// after the first step with a violation.
func (p *Problem) walkSteps(ctx context.Context, steps []Step, all bool) walkResult {
	s := &searcher{p: p, steps: steps, explorer: newExplorer(ctx, p)}
	n := s.root(p.Starts)
	w := walkResult{worst: math.MaxInt, blockedAt: -1, root: n, excused: map[State][]breaches{}, nominal: []State{n.runs[0].nominal}}
	seen := breaches(0)
	for i, t := range steps {
		next := &searchNode{parent: n, step: i}
		states := 0
		var cost Cost
		for _, r := range n.runs {
			if t.unmetPrecondition(p, r.nominal) != "" {
				continue
			}
			w.excused[r.start] = append(w.excused[r.start][:i], r.excused)
			s.explorer.target = r.violationsToCheck
			ends := s.explorer.explore(r.start, r.reach, steps[i:i+1], true)
			states += len(s.explorer.visits)
			if s.explorer.worst < w.worst {
				w.worst, w.class, w.at = s.explorer.worst, s.explorer.class, i
			}
			for b := range (s.explorer.found &^ seen).each {
				w.found = append(w.found, finding{b, i, r.start})
			}
			seen |= s.explorer.found
			cost = fieldwiseMaxCost(cost, p.stepCost(t, r.nominal))
			next.runs = append(next.runs, run{r.start, s.explorer.runNominal(r.nominal, t), ends, p.stillExcused(r, ends)})
		}
		w.states += states
		w.perStep = append(w.perStep, states)
		if len(next.runs) == 0 || s.explorer.cutShort {
			w.blockedAt = i
			break
		}
		if len(w.found) > 0 && !all {
			break
		}
		next.runs = distinctRuns(next.runs)
		next.cost, w.costs = n.cost.plus(cost), append(w.costs, cost)
		w.nominal = append(w.nominal, next.runs[0].nominal)
		n = next
	}
	w.end, w.err = n, s.explorer.err()
	return w
}

// findViolations returns the invariants that a sequence of steps violates, earliest first, each with its shortest
// trace. With none, the sequence is as safe as a plan. It fails if ctx ends or there are too many states.
func (p *Problem) findViolations(ctx context.Context, steps []Step) ([]Violation, error) {
	w := p.walkSteps(ctx, steps, true)
	if w.err != nil {
		return nil, w.err
	}
	var all []Violation
	for _, f := range w.found {
		v, err := p.counterexample(ctx, steps[:f.step+1], w.excused[f.start], f)
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	if last := w.end.runs[0].nominal; w.blockedAt < 0 && last.anyRoleHasTemporaryIAMPolicy() && !p.firstStartState().anyRoleHasTemporaryIAMPolicy() {
		all = append(all, Violation{
			Invariant: Privilege.String(), Step: len(steps),
			Trace: []string{"all steps are done", "the temporary IAM policy still exists -> nodes keep permissions that only the migration needed"},
		})
	}
	slices.SortStableFunc(all, func(a, b Violation) int {
		return cmp.Or(cmp.Compare(a.Step, b.Step), cmp.Compare(len(a.Trace), len(b.Trace)))
	})
	return all, nil
}

// counterexample finds the shortest trace to a violation.
func (p *Problem) counterexample(ctx context.Context, steps []Step, excused []breaches, f finding) (Violation, error) {
	e := newExplorer(ctx, p)
	e.target = func(over int) breaches { return f.breach.bit() &^ excused[min(over, len(steps)-1)] }
	e.explore(f.start, []uint64{f.start.key()}, steps, false)
	if err := e.err(); err != nil {
		return Violation{}, err
	}
	v := Violation{Invariant: f.breach.invariant.String(), Step: f.step + 1}
	if f.breach.invariant <= Publisher {
		v.Class = f.breach.class.String()
	}
	if e.violatedAt < 0 {
		return v, fmt.Errorf("invariant %s is violated, but no events lead there; this is a bug in Muster", v.Invariant)
	}
	v.Step = min(int(e.visits[e.violatedAt].step)+1, len(steps))
	v.Trace = append(e.counterexampleTrace(steps), p.describeBreach(f.breach, stateOf(e.visits[e.violatedAt].state)))
	return v, nil
}

// counterexampleTrace describes how the exploration reached its violation: the titles of
// completed steps, the phases of the last one, and every event.
func (e *explorer) counterexampleTrace(steps []Step) []string {
	var way []int32
	for i := e.violatedAt; i >= 0; i = e.visits[i].parent {
		way = append(way, i)
	}
	last := e.visits[e.violatedAt].step
	var lines []string
	for k := len(way) - 2; k >= 0; k-- {
		from, to := e.visits[way[k+1]], e.visits[way[k]]
		a, b := stateOf(from.state), stateOf(to.state)
		switch {
		case to.cause >= eventBase:
			lines = append(lines, e.events[to.cause-eventBase].text(e.p, a, b))
		case to.cause != noCause && to.step == last:
			lines = append(lines, steps[to.step].phases[to.cause].text(e.p, a, b))
		case to.step > from.step:
			if to.step <= last {
				lines = append(lines, fmt.Sprintf("step %d is done: %s", from.step+1, steps[from.step].Title))
			}
		}
	}
	return lines
}
