//go:build kops && full

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestMigrationPutOffByAPeerThatKops135Installs(t *testing.T) {
	fixture.UseRealKops(t)
	s := loadSetup(t, "gossip-1.35")
	s.installPeer(cluster.RoleNode, "node", s.kopsBefore)
}
