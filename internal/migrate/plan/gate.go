package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
)

// Precondition is a condition that is checked before a step, with the result.
type Precondition struct {
	Description string `json:"says"`
	// Met is Yes if the condition is true in every state that the cluster may be in, No if in none, and Unknown
	// otherwise.
	Met cloud.Answer `json:"holds"`
}

// Preconditions evaluates a step's preconditions in the states that a cluster may be in. It fails if the problem's
// executor has no such step.
func (p Problem) Preconditions(id StepID, seen []State) ([]Precondition, error) {
	t, err := p.stepByID(id)
	if err != nil {
		return nil, err
	}
	needs := make([]Precondition, 0, len(t.preconditions))
	for _, n := range t.preconditions {
		yes := 0
		for _, s := range seen {
			if n.isMet(&p, s) {
				yes++
			}
		}
		needs = append(needs, Precondition{Description: n.text, Met: answerForAllStates(yes, len(seen))})
	}
	return needs, nil
}

// answerForAllStates returns Yes if something is true in all states, No if in none; else, or without states, Unknown.
func answerForAllStates(trueIn, states int) cloud.Answer {
	switch {
	case states > 0 && trueIn == states:
		return cloud.Yes
	case states > 0 && trueIn == 0:
		return cloud.No
	}
	return cloud.Unknown
}

func (p *Problem) stepByID(id StepID) (Step, error) {
	all := append(p.steps(), unexposeStep(p)) // which no plan has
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
func (p Problem) CompleteStates(completed []StepID, begun StepID, seen []State) ([]State, error) {
	afterCompleted, err := p.stateAfter(completed)
	if err != nil {
		return nil, err
	}
	known := []State{afterCompleted}
	if begun != "" {
		afterBegun, err := p.After(begun, afterCompleted)
		if err != nil {
			return nil, err
		}
		known = append(known, afterBegun)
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
	s.EndpointsVerified = s.EndpointsVerified || known.EndpointsVerified
	s.StableControlPlaneIPs = s.StableControlPlaneIPs || known.StableControlPlaneIPs
	s.ControlPlaneServesAgent = s.ControlPlaneServesAgent || known.ControlPlaneServesAgent
	s.SpecHasAgent = s.SpecHasAgent || known.SpecHasAgent
	s.BoothookMissing = s.BoothookMissing && known.BoothookMissing
	s.TemporaryRecord = s.TemporaryRecord || known.TemporaryRecord
	s.WorkersTemporaryPolicy = s.WorkersTemporaryPolicy || known.WorkersTemporaryPolicy
	s.WorkersCanListInstances = s.WorkersCanListInstances && (known.WorkersCanListInstances || !known.WorkersTemporaryPolicy)
	return s.WithRecordsUpdated()
}
