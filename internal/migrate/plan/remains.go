package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// LeftBehind returns the resources of later steps that remain after a rollback to the given step, if those steps ran.
func (pl Plan) LeftBehind(after int) (all []string) {
	for _, s := range pl.Steps {
		what := s.ID.traits().leaves
		if s.ID.CreatesLoadBalancer() && pl.Problem.ReplacesClassic() {
			what = "the NLB, which has no targets then, and which the next migration uses again"
		}
		if what != "" && s.Number > after && pl.Problem.Via != Lab {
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
