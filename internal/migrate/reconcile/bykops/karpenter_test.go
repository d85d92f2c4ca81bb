package bykops_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestAGroupThatKarpenterManagesIsRefusedBeforeStep1(t *testing.T) {
	for _, nodes := range []int{0, 1} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, p := fakeScene(t, nil, "")
				if _, err := s.store.Put(t.Context(), store.Layout(s.name).Group("zz-karpenter"), []byte(instanceGroup("zz-karpenter", "Node")+"  manager: Karpenter\n"), store.Absent); err != nil {
					t.Fatal(err)
				}
				if nodes > 0 {
					s.provider = editedProvider{p, func(o *cloud.Observation) {
						o.Groups = append(o.Groups, cloud.Group{Name: "zz-karpenter", Role: cluster.RoleNode, Instances: []cloud.Instance{{ID: "i-0900", State: "running", Generation: cloud.GenerationUnknown}}})
						o.Gaps = append(o.Gaps, cloud.Gap{What: cloud.GapBoot, Subject: "zz-karpenter", Why: "no Auto Scaling group of this name; what starts its instances is not known"})
					}}
				}
				problem, _, err := s.see().Problem(plan.Options{To: cluster.None})
				if err != nil {
					t.Fatal(err)
				}
				found, err := plan.Find(t.Context(), problem)
				if err != nil || found.Refused == nil || !strings.Contains(found.Refused.Why, "Karpenter manages instance group zz-karpenter") {
					t.Errorf("steps %s, refusal %+v, %v", ids(found.Steps), found.Refused, err)
				}
			})
		})
	}
}
