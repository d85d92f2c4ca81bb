package kopsexec

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

func TestExposureOfReadsPortsAndSecurityGroupsFromSpec(t *testing.T) {
	const manifest = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: lyra.k8s.local}
spec:
  api:
    loadBalancer: {class: Network, type: Public, securityGroupOverride: sg-chosen, additionalSecurityGroups: [sg-the-company]}
  networking:
    cilium: {etcdManaged: true}
---
kind: InstanceGroup
metadata: {name: control-plane-a}
spec: {role: Master, securityGroupOverride: sg-members}
---
kind: InstanceGroup
metadata: {name: batch}
spec: {role: Node, securityGroupOverride: sg-batch}
---
kind: InstanceGroup
metadata: {name: nodes-a}
spec: {role: Node}
`
	got, err := exposureOf([]byte(manifest), "arn:lb/api")
	want := cloud.Exposure{Balancer: "arn:lb/api", CiliumEtcd: true, BalancerGroup: "sg-chosen", ControlPlaneGroups: []string{"sg-members"}, WorkerGroups: []string{"sg-batch"}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	got, err = exposureOf([]byte("kind: Cluster\nspec:\n  networking:\n    calico: {}\n  api:\n    dns: {}\n"), "arn:lb/api")
	if diff := cmp.Diff(cloud.Exposure{Balancer: "arn:lb/api"}, got); diff != "" || err != nil {
		t.Errorf("without any of it: %v (-want +got):\n%s", err, diff)
	}
}

// Before 1.36 kops-controller has no /healthz, so that its targets are unhealthy while it works.
func TestOldKopsControllerAnswersThroughLoadBalancer(t *testing.T) {
	target := func(h cloud.TargetHealth, reason string) cloud.Target { return cloud.Target{Health: h, Reason: reason} }
	no := cloud.Target{Health: cloud.TargetUnhealthy, Answers: true}
	for name, tt := range map[string]struct {
		targets []cloud.Target
		want    bool
	}{
		"all of before":        {[]cloud.Target{no, no}, true},
		"one is replaced":      {[]cloud.Target{no, target(cloud.TargetHealthy, "")}, true},
		"one does not answer":  {[]cloud.Target{no, target(cloud.TargetUnhealthy, "Health checks failed")}, false},
		"one is not yet asked": {[]cloud.Target{no, target(cloud.TargetInitial, "")}, false},
		"one is missing":       {[]cloud.Target{no}, false},
	} {
		w := snapshot{Cluster: &observe.Cluster{Spec: &cluster.Cluster{}, Cloud: &cloud.Observation{
			Groups:        []cloud.Group{{Role: cluster.RoleControlPlane, Instances: []cloud.Instance{{State: "running"}, {State: "running"}}}},
			LoadBalancers: []cloud.LoadBalancer{{Name: "api", Class: "network", Listeners: []cloud.Listener{{Port: 3988, Targets: tt.targets}}}},
		}}}
		if got, why := w.checkBalancerTargets([]int{kops.ControllerPort}); got != tt.want {
			t.Errorf("%s: got %v (%s), want %v", name, got, why, tt.want)
		}
	}
}
