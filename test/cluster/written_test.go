//go:build kops

package cluster

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A dry run of kOps validates the spec and builds every task of it.
func TestMigrationSpecsThatMusterWritesAreAcceptedByKops(t *testing.T) {
	fixture.UseRealKops(t)
	for _, balancer := range []string{"public", "internal"} {
		t.Run(balancer, func(t *testing.T) {
			s := emptyAccount(t, "written.k8s.local")
			s.do(0, "create", "cluster", "--cloud=aws", "--zones=us-east-1a,us-east-1b", "--kubernetes-version=1.34.2", "--api-loadbalancer-type="+balancer,
				"--image=ami-1e749f67", "--control-plane-size=m5.large", "--node-size=m5.large", "--yes")
			s.do(0, "edit", "cluster", "--set", "spec.api.loadBalancer.crossZoneLoadBalancing=true", "--yes")
			s.do(0, "install", "--via", "kops", "--program", "https://downloads.example.com/muster-agent", "--sha256", strings.Repeat("0a", 32), "--yes")
			if output := s.kops("update", "cluster"); !strings.Contains(output, "NetworkLoadBalancer/") {
				t.Errorf("kOps would make no load balancer:\n%s", output)
			}
		})
	}
}
