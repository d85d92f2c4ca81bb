package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestOnlyAGroupOfWorkersNeedsADNSName(t *testing.T) {
	const manifest = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: atlas.k8s.local}
spec: {cloudProvider: aws}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}
spec: {role: Node}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane}
spec: {role: ControlPlane}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: %s}
spec: {role: %s}
`
	for _, tt := range []struct {
		name    string
		role    Role
		target  DNSMode
		refused bool
	}{
		{"Master-a", RoleControlPlane, None, false},
		{"jump_hosts", RoleBastion, None, false},
		{"nodes.a", RoleNode, None, false},
		{"spot_workers", RoleNode, Gossip, false},
		{"spot_workers", RoleNode, Hybrid, true},
		{"Workers", RoleNode, None, true},
	} {
		c, err := Parse("atlas.yaml", fmt.Appendf(nil, manifest, tt.name, tt.role))
		if err != nil {
			t.Fatal(err)
		}
		got := slices.ContainsFunc(c.Refusals(tt.target, kops.MigrationRelease), func(f Refusal) bool { return f.Code == CodeWorkerGroupName })
		if got != tt.refused {
			t.Errorf("%+v: refused is %t", tt, got)
		}
	}
}
