package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// IsRemovedByRollback reports whether a rollback deletes what a step has added to the cloud. Muster deletes nothing that is in Terraform's
// state, or that the operator has created.
func (id StepID) IsRemovedByRollback(p Problem) bool {
	return p.Via == Kops && !p.UpdatesAllRoles() && (id.Exposes() || id.CreatesLoadBalancer() && p.ReplacesClassic())
}

// WithUnexpose returns the steps of a rollback from step reached to step to, followed by the one that undoes the step expose if that is
// needed. The planner does not search for it, because no node is harmed by an open port.
func (pl Plan) WithUnexpose(steps []Planned, reached, to int) []Planned {
	needsIt := func(s Planned) bool { return s.ID.Exposes() && s.ID.IsRemovedByRollback(pl.Problem) }
	if !slices.ContainsFunc(pl.Steps[to:reached], needsIt) || slices.ContainsFunc(IDs(steps), StepID.DetachesLoadBalancer) {
		return steps
	}
	t := unexposeStep(&pl.Problem)
	return append(steps, Planned{
		Number: len(steps) + 1, ID: t.ID, Reverts: true, Title: t.Title, Why: t.Why, Gates: []string{}, Effects: []string{}, Meanwhile: []string{}, How: t.how,
	})
}

// LeftBehind returns the resources of later steps that remain after a rollback to the given step, if those steps ran.
func (pl Plan) LeftBehind(after int) (all []string) {
	for _, s := range pl.Steps {
		what := s.ID.traits().leaves
		if s.ID.CreatesLoadBalancer() && pl.Problem.ReplacesClassic() {
			what = "the NLB, which has no targets then, and which the next migration uses again"
		}
		if what != "" && s.Number > after && pl.Problem.Via != Lab && !s.ID.IsRemovedByRollback(pl.Problem) {
			all = append(all, fmt.Sprintf("%s (step %d)", what, s.Number))
		}
	}
	return all
}

// KeepsControlPlane reports whether the plan ends with workers of kOps 1.36 and the original control plane.
func (pl Plan) KeepsControlPlane() bool {
	replaces := func(s Planned) bool { return s.ID.Replaces() == cluster.RoleControlPlane }
	return pl.Problem.To == cluster.Hybrid && pl.Problem.Via != Lab && !slices.ContainsFunc(pl.Steps, replaces)
}
