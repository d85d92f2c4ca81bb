package reconcile

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// unassignsFloatingIPs reports whether a rollback to the given step removes the floating IPs. The plan's model
// considers them harmless, but they need an IAM permission, and pods that may change a node's network. They are removed
// by a full rollback, if no worker had an address list when the run began.
func unassignsFloatingIPs(p plan.Problem, after int) bool {
	listed := func(s plan.Start) bool { return s.State.SpecHasAgent || s.State.StableControlPlaneIPs }
	return after == 0 && p.ManagesFloatingIPs() && p.From == cluster.Gossip && !slices.ContainsFunc(p.Starts, listed)
}

// withUnassignStep appends the step that removes the floating IPs to a rollback.
func withUnassignStep(steps []plan.Planned) []plan.Planned {
	return append(steps, plan.Planned{
		Number: len(steps) + 1, ID: plan.StepHoldAddresses, Reverts: true,
		Title: "unassign the control plane's floating IPs", Why: "no worker uses them any more",
		Gates: []string{}, Effects: []string{}, Meanwhile: []string{}, How: []string{},
	})
}

// LeftBehind describes the resources that a rollback to step c.To does not remove, if the undone steps created them.
func (c Config) LeftBehind() []string {
	if unassignsFloatingIPs(c.Plan.Problem, c.To) {
		return []string{"the reservations of the floating IPs, which keep other instances from getting them (step 1)"}
	}
	return c.Plan.LeftBehind(c.To)
}
