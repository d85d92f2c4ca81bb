//go:build linux && kops && full

package clouds

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestACopyOfAnEtcdVolumeIsABlocker(t *testing.T) {
	t.Parallel()
	for _, cloud := range []cluster.Cloud{cluster.Azure, cluster.DigitalOcean, cluster.GCE, cluster.Hetzner, cluster.OpenStack, cluster.Scaleway} {
		t.Run(string(cloud), func(t *testing.T) {
			c := createCluster(t, cloud, 1)
			const hasFindings = 3
			if out := c.muster(hasFindings, slices.Concat([]string{"audit", "cluster", "--output=json"}, c.flags)...); strings.Contains(out, "MU717") || strings.Contains(out, "etcd volumes") {
				t.Errorf("the volumes that kOps has created were not found, or are a finding:\n%s", out)
			}
			c.account.CopyVolume("restore-test")
			c.wantText(c.muster(blocked, c.migrate()...), "MU717", "restore-test")
		})
	}
}
