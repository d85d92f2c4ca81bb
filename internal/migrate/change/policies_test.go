package change

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestARoleNeedsRoomForTheTemporaryPolicy(t *testing.T) {
	for size, isFull := range map[int]bool{3000: false, 5000: true} {
		policy := strings.Repeat("x \n", size) // IAM does not count white space
		seen := &cloud.Observation{
			Groups: []cloud.Group{{Role: cluster.RoleNode, Template: cloud.Template{Boot: &cloud.BootConfig{ConfigBase: "s3://state/lyra.k8s.local"}}}},
			Roles: []cloud.Role{{
				Name: "nodes.lyra.k8s.local", Roles: []cluster.Role{cluster.RoleNode}, Kind: cloud.KindPolicy, Policies: map[string]string{"kops": policy, "additional": policy},
			}},
		}
		c := &observe.Cluster{Spec: &cluster.Cluster{Name: "lyra.k8s.local"}, Cloud: seen}
		r := planReview{
			Seen: c, Plan: plan.Plan{Problem: plan.Problem{From: cluster.Gossip}},
			reviewer: &Reviewer{Seen: c, Spec: c.Spec},
		}
		if full := r.fullRoles(preview.Result{}); len(full) > 0 {
			t.Errorf("without a temporary policy: %+v", full)
		}
		r.Plan.Steps = []plan.Planned{{ID: plan.StepAddPolicy}}
		if full := r.fullRoles(preview.Result{}); (len(full) > 0) != isFull {
			t.Errorf("two policies of %d characters: %+v", size, full)
		}
	}
}
