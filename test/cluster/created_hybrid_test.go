//go:build kops

package cluster

import (
	"os"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The real kOps creates the cluster, and muster reconcile migrates it with the real kOps 1.36.
// Its nodes are fakes; test/e2e has real ones, and the migration that begins with gossip.
func TestMigrationOfAClusterThatWasCreatedHybrid(t *testing.T) {
	fixture.UseRealKops(t)
	t.Setenv("KOPS_BEFORE", os.Getenv("KOPS"))
	s := emptyAccount(t, "prod.k8s.local")
	s.createByKops(nil, "--node-count=2")
	s.migrate(cluster.None)
	s.belongsToKops()
}
