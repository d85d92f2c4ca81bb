package loadbalancer

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// Before 1.36 kops-controller has no /healthz, so that its targets are unhealthy while it works.
func TestOldKopsControllerAnswersThroughLoadBalancer(t *testing.T) {
	target := func(h cloud.TargetHealth, reason string) cloud.Target { return cloud.Target{Health: h, Reason: reason} }
	no := cloud.Target{Health: cloud.TargetUnhealthy, Answers: true}
	for name, tt := range map[string]struct {
		targets []cloud.Target
		want    bool
	}{
		"all are of kOps 1.35": {[]cloud.Target{no, no}, true},
		"one is replaced":      {[]cloud.Target{no, target(cloud.TargetHealthy, "")}, true},
		"one does not answer":  {[]cloud.Target{no, target(cloud.TargetUnhealthy, "Health checks failed")}, false},
		"one is not yet asked": {[]cloud.Target{no, target(cloud.TargetInitial, "")}, false},
		"a probe fails":        {[]cloud.Target{no, {Health: cloud.TargetUnhealthy, ProbeError: "forbidden"}}, false},
		"one is missing":       {[]cloud.Target{no}, false},
	} {
		w := step.Snapshot{Cluster: &observe.Cluster{Spec: &cluster.Cluster{}, Cloud: &cloud.Observation{
			Groups:        []cloud.Group{{Role: cluster.RoleControlPlane, Instances: []cloud.Instance{{State: "running"}, {State: "running"}}}},
			LoadBalancers: []cloud.LoadBalancer{{Name: "api", Class: "network", Listeners: []cloud.Listener{{Port: 3988, Targets: tt.targets}}}},
		}}}
		got, why := checkTargets(w, []int{kops.ControllerPort})
		if got != tt.want {
			t.Errorf("%s: got %v (%s), want %v", name, got, why, tt.want)
		}
		if cause := tt.targets[len(tt.targets)-1].ProbeError; !strings.Contains(why, cause) {
			t.Errorf("%s: %q lacks the probe's error %q", name, why, cause)
		}
	}
}
