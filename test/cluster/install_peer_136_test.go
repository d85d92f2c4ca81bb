//go:build kops

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestMigrationPutOffByAPeerOnTheControlPlane(t *testing.T) {
	s := loadScene(t, "hybrid-1.36")
	s.installPeer(cluster.RoleControlPlane, "control-plane", s.kops)
}
