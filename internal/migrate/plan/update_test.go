package plan

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// Without the workers, kOps empties Cluster Autoscaler's node groups, and takes a warm pool's permissions from their IAM role.
func TestNoUpdateWithoutTheWorkersWritesTheirIAMRole(t *testing.T) {
	p := &Problem{Cloud: cluster.AWS, Via: Kops, From: cluster.Gossip, To: cluster.None}
	limited := 0
	for _, id := range StepIDs() {
		for _, u := range p.Updates(id) {
			if u.Roles == "" || u.Roles == p.kopsRoles(cluster.RoleNode) {
				continue
			}
			if limited++; id.Restores() == "" || !slices.Contains(u.Skips, kops.IAMRolePolicyTask) {
				t.Errorf("%s runs kops update cluster %v", id, u.Flags())
			}
		}
	}
	if limited != 1 {
		t.Errorf("%d updates leave out the workers; want only that of a rollback", limited)
	}
}
