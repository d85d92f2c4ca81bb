package problem

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestAPlanExpectsToWaitOnlyForALoadBalancerThatCanLoseItsLastTarget(t *testing.T) {
	for _, c := range []struct {
		name     string
		group    cloud.Group
		services plan.Options
		want     int
	}{
		{name: "no load balancer", group: cloud.Group{Desired: 1}},
		{name: "the only worker of a group", group: cloud.Group{Desired: 1, HasBalancers: true}, want: 1},
		{name: "a larger group", group: cloud.Group{Desired: 3, HasBalancers: true}},
		{name: "the only worker of a Service", group: cloud.Group{Desired: 1}, services: plan.Options{BalancedServices: 2}, want: 1},
		{name: "a Service with more workers", group: cloud.Group{Desired: 3}, services: plan.Options{BalancedServices: 2}},
		{name: "Services with Local", group: cloud.Group{Desired: 3}, services: plan.Options{BalancedServices: 3, LocalServices: 2}, want: 2},
	} {
		c.group.Role = cluster.RoleNode
		controlPlane := cloud.Group{Role: cluster.RoleControlPlane, Desired: 1, HasBalancers: true}

		if got := countTrafficWaits([]cloud.Group{controlPlane, c.group}, c.services); got != c.want {
			t.Errorf("%s: %d waits; want %d", c.name, got, c.want)
		}
	}
}
