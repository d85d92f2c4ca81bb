//go:build linux && kops && full

package clouds

import (
	"fmt"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

// On Azure, migrated workers cannot return to gossip. So only a cluster that begins in hybrid mode can roll back from a new control plane.
func TestAzureIsRolledBackToHybrid(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			c := createCluster(t, cluster.Azure, n)
			c.upgradeAsPrinted()
			c.muster(done, "plan", "cluster", "--to=hybrid", "-o", "plan.yaml")
			c.complete(append([]string{"reconcile"}, c.act("cluster", []string{"--plan=plan.yaml"})...))
			c.rollBackAndMigrate(atNewControlPlaneNode, n+workers+2*(workers+1), workers+n)
		})
	}
}
