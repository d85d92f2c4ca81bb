package audit

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// The step expose adds such a listener, and a rollback leaves it.
func TestAHealthCheckThatTheControlPlaneCannotPassIsNoFinding(t *testing.T) {
	for version, want := range map[string]bool{"1.35.2": false, "1.36.2": true} {
		node := cloud.Instance{ID: "i-1", Boot: &cloud.BootConfig{KopsVersion: version}}
		listener := cloud.Listener{Port: kops.ControllerPort, Check: "HTTPS /healthz", Targets: []cloud.Target{{ID: node.ID, Health: cloud.TargetUnhealthy}}}
		in := Input{Spec: &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS}, Cloud: &cloud.Observation{
			Groups:        []cloud.Group{{Name: "cp", Role: cluster.RoleControlPlane, Instances: []cloud.Instance{node}}},
			LoadBalancers: []cloud.LoadBalancer{{Name: "api", Listeners: []cloud.Listener{listener}}},
		}}
		var r Report
		if checkListenerHealth(in, &r); slices.Contains(ids(r), "MU505") != want {
			t.Errorf("kOps %s: findings %v; want MU505: %v", version, ids(r), want)
		}
	}
}

func TestDuringARunOnlyWhatItCannotCauseIsABlocker(t *testing.T) {
	r := Report{Run: &Progress{Step: 8, Steps: 13}}
	for _, id := range []string{NoLoadBalancer, "MU710", "MU711", "MU715"} {
		r.addFinding(id, "a", "seen").Blocks = ToNone
	}
	discountRunEffects(Input{Run: r.Run}, &r)
	if got := r.Blockers(); len(got) != 1 || got[0].ID != "MU710" || r.Verdict() != "A migration is in progress, at step 8 of 13." {
		t.Errorf("%s Blockers: %v; want only MU710", r.Verdict(), got)
	}
}
