package drift

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// The reasons are from v1.36.2:upup/pkg/fi/cloudup/awstasks.
func TestARefusalNamesWhatWasChangedAndItsEdit(t *testing.T) {
	c := testCluster(t,
		"  api: {loadBalancer: {subnets: [{name: edge-a}]}}",
		"  subnets:",
		"  - {name: edge-a, type: Utility, zone: us-east-1a, cidr: 10.0.1.0/24}",
		"  - {name: edge-b, type: Utility, zone: us-east-1b, cidr: 10.0.2.0/24}",
		"  - {name: a, type: Private, zone: us-east-1a, cidr: 10.0.3.0/24}",
		"  - {name: b, type: Private, zone: us-east-1b, cidr: 10.0.4.0/24}",
	)
	c.Cloud.LoadBalancers = []cloud.LoadBalancer{{Class: "network", Addresses: []netip.Addr{netip.MustParseAddr("10.0.1.9"), netip.MustParseAddr("10.0.2.9")}}}
	const (
		zoneB       = "us-east-1b.a.k8s.local"
		unmanagesB  = "--set spec.networking.subnets[3].egress=External"
		listsSubnet = "--set spec.api.loadBalancer.subnets= --set spec.api.loadBalancer.subnets[1].name=edge-b"
	)

	for _, tt := range []struct {
		task, name, reason string
		text, edit         string // both empty if the spec is at fault
	}{
		{"NatGateway", zoneB, `error listing NatGateway "nat-1": api error NatGatewayNotFound`, "route of the private subnets in us-east-1b no longer leads", unmanagesB},
		{"ElasticIP", zoneB, `NatGateway "nat-1" has multiple addresses`, "has a secondary address", unmanagesB},
		{"NetworkLoadBalancer", "api", "network load balancers do not support detaching subnets", "has addresses in edge-a, edge-b", listsSubnet},
		{"Subnet", "a", `Subnet.CIDR: Forbidden: field is immutable: old="10.0.9.0/24" new="10.0.3.0/24"`, `its CIDR is "10.0.9.0/24", whereas`, ""},
		{"LaunchTemplate", "nodes", "Field is required: ImageID", "", ""},
	} {
		var text, edit string
		for _, r := range c.Refusals([]preview.Failure{{Type: tt.task, Name: tt.name, Reason: tt.reason}}, preview.Result{}) {
			text = r.Text
			if r.Edit != nil {
				edit = strings.Join(r.Edit.flags(), " ")
			}
		}

		if (text == "") != (tt.text == "") || !strings.Contains(text, tt.text) || edit != tt.edit {
			t.Errorf("%s: got %q with the edit %q, want %q with %q", tt.reason, text, edit, tt.text, tt.edit)
		}
	}
}
