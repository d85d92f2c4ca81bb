package problem

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// countTrafficWaits estimates [plan.Problem.TrafficWaits]. A load balancer that sends to several workers has other targets while one is
// replaced. One that follows pods is waited for once, when the last of them moves.
func countTrafficWaits(groups []cloud.Group, a plan.Options) int {
	waits, workers := a.LocalServices, 0
	for _, g := range groups {
		if g.Role != cluster.RoleNode {
			continue
		}

		workers += g.Desired
		if g.HasBalancers && g.Desired == 1 {
			waits++
		}
	}

	if workers == 1 && a.BalancedServices > 0 {
		return 1
	}
	return waits
}
