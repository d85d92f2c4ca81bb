package iam

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

const assign = "ec2:AssignPrivateIpAddresses"

func floatingIPPolicy() policy.Policy {
	return PolicyOf([]Need{FloatingIPNeed(Terms{Cluster: "a.k8s.local", Partition: "aws", Region: "us-east-1", Subnets: []string{"subnet-a", "subnet-b"}})})
}

func TestAFloatingIPMayBeAssignedOnlyToControlPlaneInterfaces(t *testing.T) {
	const arn = "arn:aws:ec2:us-east-1:123456789012:"
	for name, change := range map[string]func(*policy.Request){
		"":                func(*policy.Request) {},
		"another action":  func(r *policy.Request) { r.Action = "ec2:UnassignPrivateIpAddresses" },
		"another region":  func(r *policy.Request) { r.Resource = "arn:aws:ec2:eu-west-1:123456789012:network-interface/eni-1" },
		"another subnet":  func(r *policy.Request) { r.Context["ec2:Subnet"] = []string{arn + "subnet/subnet-c"} },
		"another cluster": func(r *policy.Request) { r.Context[resourceTag] = []string{"b.k8s.local"} },
		"a worker's":      func(r *policy.Request) { delete(r.Context, "aws:ResourceTag/k8s.io/role/control-plane") },
	} {
		r := policy.Request{Action: assign, Resource: arn + "network-interface/eni-1", Context: map[string][]string{
			resourceTag: {"a.k8s.local"}, "aws:ResourceTag/k8s.io/role/control-plane": {"1"}, "ec2:Subnet": {arn + "subnet/subnet-b"},
		}}
		change(&r)
		if got := policy.Evaluate([]policy.Policy{floatingIPPolicy()}, r); (got == policy.Allowed) != (name == "") {
			t.Errorf("%q: %s", name, got)
		}
	}
}

func TestTheFloatingIPPermissionIsNeededWithEachOfItsConditions(t *testing.T) {
	spec, err := ReadSpec([]byte("kind: InstanceGroup\nspec:\n  hooks:\n  - name: " + FloatingIPHook))
	if err != nil {
		t.Fatal(err)
	}
	terms := Terms{Role: cluster.RoleControlPlane, DNSMode: cluster.None, Release: kops.Release136, Cluster: "a.k8s.local", Spec: spec}
	assignsAddress := func(n Need) bool { return slices.Contains(n.Actions, assign) }
	c := Compare([]policy.Policy{floatingIPPolicy()}, terms)
	if len(c.Grants) != 1 || c.Grants[0].Necessity != Needed || c.Grants[0].Caller != "muster-agent hold" || slices.ContainsFunc(c.Missing, assignsAddress) {
		t.Errorf("holds %+v, lacks %+v", c.Grants, c.Missing)
	}
	for i, without := range floatingIPPolicy().Statements[0].Conditions {
		p := floatingIPPolicy()
		p.Statements[0].Conditions = slices.Delete(p.Statements[0].Conditions, i, i+1)
		if h := Compare([]policy.Policy{p}, terms).Grants[0]; h.Necessity == Needed {
			t.Errorf("without %s: %+v", without.Key, h)
		}
	}
	if !slices.ContainsFunc(Compare(nil, terms).Missing, assignsAddress) {
		t.Error("a role without it lacks nothing")
	}
	if terms.Role = cluster.RoleNode; slices.ContainsFunc(Needs(terms), assignsAddress) {
		t.Error("workers need it")
	}
}
