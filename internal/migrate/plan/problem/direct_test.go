package problem

import (
	"testing"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestWhichClustersCanGoTheDirectWay(t *testing.T) {
	spec := func(field string) []string { return []string{"  networkCIDR", "  " + field + "\n  networkCIDR"} }
	for name, tt := range map[string]struct {
		edit      []string
		endpoints plan.Endpoints
		want      string
	}{
		"ordinary":        {},
		"another cloud":   {edit: []string{"cloudProvider: aws", "cloudProvider: gce"}, want: "only on AWS"},
		"floating IPs":    {endpoints: plan.Addresses, want: "not to floating IPs"},
		"Karpenter":       {edit: []string{"role: Node,", "role: Node, manager: Karpenter,"}, want: "Karpenter's nodes"},
		"Kubernetes 1.31": {edit: spec("kubernetesVersion: 1.31.4"), want: "needs at least Kubernetes 1.32; leave out --to-kops"},
		"gossip fields":   {edit: spec("gossipConfig: {protocol: memberlist}"), want: "refuses spec.gossipConfig, which nodes need"},
	} {
		t.Run(name, func(t *testing.T) {
			p := FromSpec(lyraSpec(t, tt.edit...), kops.Release135, plan.Options{ToKops: kops.Release137, Endpoints: tt.endpoints})
			wantBlocked(t, p, tt.want)
			if (p.KopsInstead == kops.Release136) != (tt.want != "") {
				t.Errorf("it asks for kOps %v instead", p.KopsInstead)
			}
		})
	}
}
