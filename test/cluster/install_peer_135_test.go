//go:build kops135

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestMigrationPutOffByAPeerThatKops135Installs(t *testing.T) {
	s := loadScene(t, "gossip-1.35")
	s.installPeer(cluster.RoleNode, "node", s.kopsBefore)
}
