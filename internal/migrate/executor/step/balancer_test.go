package step

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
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
	got, err := ExposureOf([]byte(manifest), "arn:lb/api")
	want := cloud.Exposure{Balancer: "arn:lb/api", CiliumEtcd: true, BalancerGroup: "sg-chosen", ControlPlaneGroups: []string{"sg-members"}, WorkerGroups: []string{"sg-batch"}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	got, err = ExposureOf([]byte("kind: Cluster\nspec:\n  networking:\n    calico: {}\n  api:\n    dns: {}\n"), "arn:lb/api")
	if diff := cmp.Diff(cloud.Exposure{Balancer: "arn:lb/api"}, got); diff != "" || err != nil {
		t.Errorf("without any of it: %v (-want +got):\n%s", err, diff)
	}
}
