package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// Remaining describes what of a step is still to be done in the states that a cluster
// may be in, in order. done is Yes if nothing is left in any of them, No if
// something is in each, and Unknown otherwise or without a state. The error means
// that the problem's executor has no such step.
func (p Problem) Remaining(id StepID, seen []State) (left []string, done cloud.Answer, err error) {
	t, err := p.stepByID(id)
	if err != nil {
		return nil, cloud.Unknown, err
	}
	finished := 0
	for _, s := range seen {
		changes := p.describeChanges(t, s)
		if len(changes) == 0 {
			finished++
		}
		left = lists.Union(left, changes)
	}
	return left, answerForAllStates(finished, len(seen)), nil
}

// describeChanges describes what a step changes from a state on, if no event occurs.
func (p *Problem) describeChanges(t Step, s State) (text []string) {
	for _, phase := range t.phases {
		for next := phase.next(p, s, nil); len(next) > 0; next = phase.next(p, s, nil) {
			text = append(text, phase.text(p, s, next[0]))
			s = next[0]
		}
	}
	return text
}

// AnyUnresolved reports whether a new worker of some group might never join, because the
// group's template refers to a name that nothing resolves.
func AnyUnresolved(seen []State) bool {
	return slices.ContainsFunc(seen, func(s State) bool { return s.WorkerTemplates.Has(Unresolved) })
}

// Observable reports whether observing a cluster can show that a step was done. Neither the spec nor the cloud records
// that an endpoint was verified, that a temporary record is published, or which addresses an agent has.
func (p Problem) Observable(id StepID) bool {
	concernsWorkers := id.Updates() == cluster.RoleNode && !id.SkipsIAM() || id.Replaces() == cluster.RoleNode
	return !id.traits().unobservable && (p.Endpoints != Addresses || !concernsWorkers)
}
