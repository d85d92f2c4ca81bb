package iam

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

const assign = "ec2:AssignPrivateIpAddresses"

func holderPolicy() policy.Policy {
	return PolicyOf([]Need{HoldNeed(Terms{Cluster: "a.k8s.local", Partition: "aws", Region: "us-east-1", Subnets: []string{"subnet-a", "subnet-b"}})})
}

func TestAHolderMayAssignOnlyToTheControlPlanesInterfaces(t *testing.T) {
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
		if got := policy.Evaluate([]policy.Policy{holderPolicy()}, r); (got == policy.Allowed) != (name == "") {
			t.Errorf("%q: %s", name, got)
		}
	}
}

func TestAHoldersPermissionIsNeededWithEachOfItsConditions(t *testing.T) {
	spec, err := ReadSpec([]byte("kind: InstanceGroup\nspec:\n  hooks:\n  - name: " + HoldHook))
	if err != nil {
		t.Fatal(err)
	}
	terms := Terms{Role: cluster.RoleControlPlane, Topology: cluster.None, Release: kops.Release136, Cluster: "a.k8s.local", Spec: spec}
	hold := func(n Need) bool { return slices.Contains(n.Actions, assign) }
	c := Compare([]policy.Policy{holderPolicy()}, terms)
	if len(c.Holdings) != 1 || c.Holdings[0].Standing != Needed || c.Holdings[0].Caller != "muster-agent hold" || slices.ContainsFunc(c.Missing, hold) {
		t.Errorf("holds %+v, lacks %+v", c.Holdings, c.Missing)
	}
	for i, without := range holderPolicy().Statements[0].Conditions {
		p := holderPolicy()
		p.Statements[0].Conditions = slices.Delete(p.Statements[0].Conditions, i, i+1)
		if h := Compare([]policy.Policy{p}, terms).Holdings[0]; h.Standing == Needed {
			t.Errorf("without %s: %+v", without.Key, h)
		}
	}
	if !slices.ContainsFunc(Compare(nil, terms).Missing, hold) {
		t.Error("a role without it lacks nothing")
	}
	if terms.Role = cluster.RoleNode; slices.ContainsFunc(Needs(terms), hold) {
		t.Error("workers need it")
	}
}
