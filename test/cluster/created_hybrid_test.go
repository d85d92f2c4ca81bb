//go:build kops

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

// A crossing is a migration of a cluster that the real kOps made, by the real kOps 1.36 and muster reconcile.
// Its nodes are fakes; test/e2e has real ones, and the migration that begins with gossip.
func TestMigrationOfAClusterThatWasCreatedHybrid(t *testing.T) {
	s := newMigration(t, "hybrid-1.36")
	s.migrate("hybrid", cluster.None)
	s.belongsToKops()
}
