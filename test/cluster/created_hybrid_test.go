//go:build kops

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The real kOps creates the cluster, and muster reconcile migrates it with the real kOps 1.36.
// Its nodes are fakes; test/e2e has real ones, and the migration that begins with gossip.
func TestMigrationOfAClusterThatWasCreatedHybrid(t *testing.T) {
	fixture.UseRealKops(t)
	s := newMigration(t, "hybrid-1.36")
	s.migrate(cluster.None)
	s.belongsToKops()
}
