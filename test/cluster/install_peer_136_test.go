//go:build kops && full

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestMigrationPutOffByAPeerOnTheControlPlane(t *testing.T) {
	fixture.UseRealKops(t)
	s := loadSetup(t, "hybrid-1.36")
	s.installPeer(cluster.RoleControlPlane, "control-plane", s.kops)
}
