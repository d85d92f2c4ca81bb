//go:build linux && kops && full && record

package clouds

import (
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/test/previews"
)

// TestRecord writes the recordings of test/previews for the clouds other than AWS.
func TestRecord(t *testing.T) {
	for _, cloud := range []cluster.Cloud{cluster.GCE, cluster.Scaleway, cluster.DigitalOcean, cluster.Hetzner, cluster.Azure, cluster.OpenStack} {
		t.Run(string(cloud), func(t *testing.T) {
			c := createCluster(t, cloud, 1)
			if cloud == cluster.Azure { // there is no plan until the control plane runs kOps 1.36
				c.upgradeAsPrinted()
			}
			file := previews.FileFor(t, string(cloud), filepath.Join(fixture.Env(t, "KOPS_BINARIES"), kops136))
			if out, err := c.command("recordpreviews", "-kops", kops136, "-old-kops", c.oldKops, file).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}
