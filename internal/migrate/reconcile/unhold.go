package reconcile

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// unholds reports whether a way back to after a step ends the holding of addresses. The plan's model calls that harmless
// and leaves it, but it takes a permission and pods that may change a node's network. It ends where the run is over, and
// no worker had a list when it began.
func unholds(p plan.Problem, after int) bool {
	listed := func(s plan.Start) bool { return s.State.Agent || s.State.Held }
	return after == 0 && p.HoldsAddresses() && p.From == cluster.Gossip && !slices.ContainsFunc(p.Starts, listed)
}

// withUnhold adds the step that ends it to a way back.
func withUnhold(steps []plan.Planned) []plan.Planned {
	return append(steps, plan.Planned{
		Number: len(steps) + 1, ID: plan.StepHoldAddresses, Back: true,
		Title: "unassign the control plane's floating IPs", Why: "no worker uses them any more",
		Gates: []string{}, Effects: []string{}, Meanwhile: []string{}, How: []string{},
	})
}

// LeftBehind returns what the way back leaves of the steps behind it, as far as they were taken.
func (c Config) LeftBehind() []string {
	if unholds(c.Plan.Problem, c.To) {
		return []string{"the reservations of the floating IPs, which keep other instances from getting them (step 1)"}
	}
	return c.Plan.LeftBehind(c.To)
}
