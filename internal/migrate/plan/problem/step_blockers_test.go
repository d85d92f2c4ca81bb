package problem

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

const lyraBalancer = "api: {loadBalancer: {class: Network, type: Public}}"

func wantBlocked(t *testing.T, p plan.Problem, want string) {
	t.Helper()
	if got := strings.Join(p.Blocked, "; "); !strings.Contains(got, want) || (got == "") != (want == "") {
		t.Errorf("blocked by %q, want %q", got, want)
	}
}

func TestABlockerOfAManifestNamesTheClustersKops(t *testing.T) {
	c := lyraSpec(t, "role: Node,", "role: Node, manager: Karpenter,")
	wantBlocked(t, FromSpec(c, kops.Release135, plan.Options{Endpoints: plan.Addresses}), "kops-1.35 delete instancegroup")
}

func TestThePlanRefusesAListThatItsFirstStepWouldRefuse(t *testing.T) {
	for name, tt := range map[string]struct {
		cluster string
		edit    []string
		want    string
	}{
		"Amazon VPC CNI": {cluster: "networking: {amazonvpc: {}}", want: "Amazon VPC CNI would give"},
		"Cilium ENI":     {cluster: "networking: {cilium: {ipam: eni}}", want: "Cilium with ipam: eni would give"},
		"Cilium":         {cluster: "networking: {cilium: {ipam: kubernetes}}"},
		"IPv6":           {cluster: "nonMasqueradeCIDR: '::/0'", want: "uses IPv6"},
		"shared subnet":  {edit: []string{"minSize: 1, maxSize: 1", "minSize: 3, maxSize: 3"}, want: "masters needs one node and one subnet"},
		"own profile":    {edit: []string{"role: Master,", "role: Master, iam: {profile: 'arn:aws:iam::123456789012:instance-profile/a'},"}, want: "own iam.profile"},
		"Flatcar":        {edit: []string{"role: Node,", "role: Node, image: flatcar-stable,"}, want: "nodes is Flatcar"},
	} {
		t.Run(name, func(t *testing.T) {
			c := lyraSpec(t, append(tt.edit, lyraBalancer, tt.cluster)...)
			wantBlocked(t, FromSpec(c, kops.Release135, plan.Options{Endpoints: plan.Addresses}), tt.want)
			wantBlocked(t, FromSpec(c, kops.Release135, plan.Options{CreateBalancer: true}), "")
		})
	}
}

func TestAListThatWouldBeRefusedIsNotOffered(t *testing.T) {
	c := lyraSpec(t, lyraBalancer, "networking: {amazonvpc: {}}")
	found, err := plan.Find(t.Context(), FromSpec(c, kops.Release135, plan.Options{}))
	if err != nil || found.Refused == nil {
		t.Fatalf("got %+v, %v; want a refusal", found.Refused, err)
	}
	if ways := found.Refused.Alternatives; len(ways) != 1 || !strings.HasPrefix(ways[0], "--create-balancer") {
		t.Errorf("offers %q", ways)
	}
}

func TestAListNeedsTagsOnTheControlPlanesInterfaces(t *testing.T) {
	for version, want := range map[string]string{"1.33.2": "kOps 1.33.2 launched m1", "1.34.1": "kOps 1.34.1 launched m1", "1.34.2": "", "1.35.0": "", "": ""} {
		o, stored := lyraSeen()
		o.LoadBalancers = nil
		i := &o.Groups[0].Instances[0]
		i.Generation, i.Boot = cloud.GenerationOld, &cloud.BootConfig{ConfigBase: bootGossip.ConfigBase, KopsVersion: version}
		p, err := FromObservation(lyraSpec(t, lyraBalancer, ""), kops.Release135, stored, o, plan.Options{Endpoints: plan.Addresses})
		if err != nil {
			t.Fatal(err)
		}
		wantBlocked(t, p, want)
	}
}

func TestAddressListWithLoadBalancerIsManual(t *testing.T) {
	if why := FromSpec(lyraSpec(t), kops.Release135, plan.Options{Endpoints: plan.Addresses}).WhyManual(); !strings.Contains(why, "leave out --endpoints list") {
		t.Errorf("the plan does not say that a run refuses it: %q", why)
	}
}

func TestBoothookIsNotPlannedWithStartupScript(t *testing.T) {
	for setting, want := range map[string]bool{"true": true, "false": false} {
		c := lyraSpec(t, "cloudProvider: aws", "cloudProvider: gce\n  cloudConfig: {gceUseStartupScript: "+setting+"}", "role: Node,",
			"role: Node, additionalUserData: [{name: a, type: text/cloud-config, content: 'manage_etc_hosts: true'}],")
		blocked := FromSpec(c, kops.Release135, plan.Options{}).Blocked
		if got := slices.ContainsFunc(blocked, func(why string) bool { return strings.Contains(why, "gceUseStartupScript") }); got != want {
			t.Errorf("with %s: blocked by %q", setting, blocked)
		}
	}
}
