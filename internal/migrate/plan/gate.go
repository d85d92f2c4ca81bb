package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
)

// Precondition is a condition that is checked before a step, with the result.
type Need struct {
	Says string `json:"says"`
	// Met is Yes if the condition is true in every state that the cluster may be in, No if in none, and Unknown
	// otherwise.
	Holds cloud.Answer `json:"holds"`
}

// Preconditions evaluates a step's preconditions in the states that a cluster may be in. It fails if the problem's
// executor has no such step.
func (p Problem) Needs(id StepID, seen []State) ([]Need, error) {
	t, err := p.step(id)
	if err != nil {
		return nil, err
	}
	needs := make([]Need, 0, len(t.needs))
	for _, n := range t.needs {
		yes := 0
		for _, s := range seen {
			if n.holds(&p, s) {
				yes++
			}
		}
		need := Need{Says: n.text, Holds: cloud.Unknown}
		switch {
		case len(seen) > 0 && yes == len(seen):
			need.Holds = cloud.Yes
		case len(seen) > 0 && yes == 0:
			need.Holds = cloud.No
		}
		needs = append(needs, need)
	}
	return needs, nil
}

func (p *Problem) step(id StepID) (Step, error) {
	all := p.steps()
	i := slices.IndexFunc(all, func(t Step) bool { return t.ID == id })
	if i < 0 {
		return Step{}, fmt.Errorf("unknown step %q for a plan with --via %s", humanize.Short(id), p.Via)
	}
	return all[i], nil
}

// CompleteStates adds to observed states what observation cannot show, such as a verified endpoint or a temporary
// gossip record. It derives that from the completed steps, in order. begun is a step that may be half done, or empty;
// each state is then returned both with and without that step's effects.
//
// The temporary IAM policy hides what the workers' role itself allows. While it is attached, the role is assumed to
// allow no more than the steps have left it.
func (p Problem) CompleteStates(carried []StepID, begun StepID, seen []State) ([]State, error) {
	known := []State{p.origin()}
	e := &explorer{p: &p}
	for _, id := range carried {
		t, err := p.step(id)
		if err != nil {
			return nil, err
		}
		known[0] = e.runNominal(known[0], t)
	}
	if begun != "" {
		t, err := p.step(begun)
		if err != nil {
			return nil, err
		}
		known = append(known, e.runNominal(known[0], t))
	}
	var out []State
	for _, s := range seen {
		for _, k := range known {
			if t := p.withKnownWorkers(s).withKnown(k); !slices.Contains(out, t) {
				out = append(out, t)
			}
		}
	}
	return out, nil
}

// withKnown adds to an observed state the unobservable facts of the state that the steps led to.
func (s State) withKnown(known State) State {
	s.Proven = s.Proven || known.Proven
	s.Held = s.Held || known.Held
	s.Serves = s.Serves || known.Serves
	s.Agent = s.Agent || known.Agent
	s.BoothookMissing = s.BoothookMissing && known.BoothookMissing
	s.Bridge = s.Bridge || known.Bridge
	s.PolicyBridge = s.PolicyBridge || known.PolicyBridge
	s.Lookup = s.Lookup && (known.Lookup || !known.PolicyBridge)
	return s.settled()
}
