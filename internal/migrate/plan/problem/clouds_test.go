package problem

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

const vega = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: vega.k8s.local}
spec:
  cloudProvider: CLOUD
  api: {loadBalancer: {type: Public}}
  networkCIDR: 10.80.0.0/16
  subnets: [{cidr: 10.80.0.0/19, name: a, type: Public, zone: a}]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: masters}
spec: {role: Master, minSize: 1, maxSize: 1, subnets: [a]}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}
spec: {role: Node, minSize: 2, maxSize: 4, subnets: [a]}
`

func vegaOn(t *testing.T, c cluster.Cloud, edit ...string) *cluster.Cluster {
	t.Helper()
	spec, err := cluster.Parse("vega.yaml", []byte(strings.NewReplacer(append(edit, "CLOUD", string(c))...).Replace(vega)))
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

// On Azure the provider of Terraform would reimage every live machine.
func find(t *testing.T, c *cluster.Cluster, o plan.Options) plan.Plan {
	t.Helper()
	return mustFind(t, new(FromSpec(c, kops.Release135, o)))
}

func TestTerraformOnAzureLeavesLiveMachinesAlone(t *testing.T) {
	c := vegaOn(t, cluster.Azure, "  api:", "  cloudConfig: {azure: {resourceGroupName: shared}}\n  api:")
	found, err := plan.Find(t.Context(), FromSpec(c, kops.Release136, plan.Options{Via: plan.Terraform}))
	if err != nil {
		t.Fatal(err)
	}
	reported := false
	for _, s := range found.Steps {
		for _, line := range s.How {
			reported = reported || strings.Contains(line, "roll_instances_when_required of the provider azurerm to false")
			if strings.Contains(line, "-target=azurerm_linux_virtual_machine_scale_set") && !reported ||
				strings.HasPrefix(line, "  az ") && !strings.Contains(line, "--resource-group shared ") {
				t.Errorf("step %s: %q", s.ID, s.How)
			}
		}
	}
	if len(found.Steps) == 0 {
		t.Errorf("no plan: %+v", found.Refused)
	}
}

// On DigitalOcean a node's name is an address, which does not identify its droplet.
func TestTerraformOnDigitalOceanNamesTheDropletsOfEachStep(t *testing.T) {
	want := map[plan.StepID]string{
		plan.StepCanary:           "digitalocean_droplet.nodes-vega-k8s-local",
		plan.StepRollWorkers:      "digitalocean_droplet.nodes-vega-k8s-local",
		plan.StepRollControlPlane: "digitalocean_droplet.masters-masters-vega-k8s-local",
	}
	for _, s := range find(t, vegaOn(t, cluster.DigitalOcean), plan.Options{Via: plan.Terraform}).Steps {
		if strings.Contains(strings.Join(s.How, "\n"), "DROPLET: the one of "+want[s.ID]+" for") {
			delete(want, s.ID)
		}
	}
	if len(want) > 0 {
		t.Errorf("not named: %v", want)
	}
}

func TestOnOpenStackWorkersLeaveGossipBeforeItsPortsClose(t *testing.T) {
	c := vegaOn(t, cluster.OpenStack, "  api: {loadBalancer: {type: Public}}\n", "")
	for want, o := range map[string]plan.Options{
		"set spec.api.loadBalancer": {}, "plan with --via kops": {Via: plan.Terraform, Endpoints: plan.Addresses},
	} {
		if found := find(t, c, o); found.Refused == nil || !strings.Contains(found.Refused.Why, want) {
			t.Errorf("%+v: %+v, want a refusal that says %q", o, found.Refused, want)
		}
	}
	for _, by := range []plan.Endpoints{plan.Balancer, plan.Addresses} {
		found := find(t, vegaOn(t, cluster.OpenStack), plan.Options{Endpoints: by})
		first := func(id plan.StepID) int {
			return slices.IndexFunc(found.Steps, func(s plan.Planned) bool { return s.ID == id })
		}
		if found.Refused != nil || first("roll-workers") > first("set-none") {
			t.Errorf("by %s: %+v, refused: %+v", by, found.Steps, found.Refused)
		}
	}
}

// kOps makes one anyway, and sends workers there once the spec names it.
func TestOnHetznerTheSpecHasToNameTheLoadBalancer(t *testing.T) {
	found := find(t, vegaOn(t, cluster.Hetzner, "  api: {loadBalancer: {type: Public}}\n", ""), plan.Options{})
	if found.Refused != nil || len(found.Steps) == 0 {
		t.Fatalf("refused: %+v", found.Refused)
	}
	if first := found.Steps[0]; first.ID != "make-balancer" || !strings.Contains(first.How[0], "set spec.api.loadBalancer.type: Public") {
		t.Errorf("first step %+v", first)
	}
}

func TestWhatWasNotSeenStopsAPlan(t *testing.T) {
	observed := func() *cloud.Observation {
		in := []cloud.Instance{{ID: "1", State: "running", Generation: cloud.GenerationUnknown}}
		return &cloud.Observation{Cloud: cluster.Scaleway, Groups: []cloud.Group{
			{Name: "masters", Role: cluster.RoleControlPlane, Instances: in}, {Name: "nodes", Instances: in},
		}}
	}
	c := vegaOn(t, cluster.Scaleway)
	p, err := FromObservation(c, kops.Release135, plan.Stored{}, observed(), plan.Options{})
	if err != nil || len(p.Groups) != 2 || p.Groups[1].Role != cluster.RoleNode {
		t.Errorf("a group whose role the spec has: %+v, %v", p.Groups, err)
	}
	for description, change := range map[string]func(*cloud.Observation){
		"instance group others (1 machine) has no role": func(o *cloud.Observation) { o.Groups[1].Name = "others" },
		"7003: no group": func(o *cloud.Observation) {
			o.Gaps = []cloud.Gap{{What: "instance groups", Subject: "7003", Why: "no group"}}
		},
		"zone b is unreachable":      func(o *cloud.Observation) { o.Gaps = []cloud.Gap{{What: "instances", Why: "zone b is unreachable"}} },
		"instances of nodes: denied": func(o *cloud.Observation) { o.Gaps = []cloud.Gap{{What: "instances", Subject: "nodes", Why: "denied"}} },
	} {
		o := observed()
		change(o)
		if _, err := FromObservation(c, kops.Release135, plan.Stored{}, o, plan.Options{}); err == nil || !strings.Contains(err.Error(), description) {
			t.Errorf("got %v, want an error that says %q", err, description)
		}
	}
}
