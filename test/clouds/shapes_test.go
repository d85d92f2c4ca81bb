//go:build linux && kops && full

package clouds

import (
	"fmt"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestEachCloudIsRolledBackAndMigrated(t *testing.T) {
	t.Parallel()
	t.Run("hetzner-3", func(t *testing.T) {
		createCluster(t, cluster.Hetzner, 3).rollBackAndMigrate(atApproval, 2*workers, workers+3)
	})
	for _, cloud := range []cluster.Cloud{cluster.DigitalOcean, cluster.GCE} {
		for _, n := range []int{1, 3} {
			t.Run(fmt.Sprint(cloud, "-", n), func(t *testing.T) {
				createCluster(t, cloud, n).rollBackAndMigrate(atNewControlPlaneNode, 2*(workers+1), workers+n)
			})
		}
	}
}

// There, workers are replaced twice, and the rollback ends between the two.
func TestOpenStackIsRolledBackAndMigrated(t *testing.T) {
	t.Parallel()
	t.Run("1", func(t *testing.T) {
		createCluster(t, cluster.OpenStack, 1).rollBackAndMigrate(atApproval, 2*workers, 2*workers+1)
	})
	t.Run("3-octavia", func(t *testing.T) {
		createCluster(t, cluster.OpenStack, 3, "--api-loadbalancer-type=public", "--os-octavia", "--topology=private").
			rollBackAndMigrate(atApproval, 2*workers, 2*workers+3)
	})
}
