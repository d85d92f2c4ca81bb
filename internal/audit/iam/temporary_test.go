package iam

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// Of what differs between the policies of v1.35.1 and v1.36.2 (pkg/model/iam/iam_builder.go), these are called at boot.
func TestTheTemporaryPolicyOfTheControlPlaneHasOnlyWhatItsNodesNeedToBoot(t *testing.T) {
	seen := &cloud.Observation{Groups: []cloud.Group{{Template: cloud.Template{Boot: &cloud.BootConfig{ConfigBase: "s3://state/lyra.k8s.local"}}}}}
	for role, want := range map[cluster.Role]string{
		cluster.RoleControlPlane: "kms:GenerateRandom",
		cluster.RoleAPIServer:    "ec2:DescribeInstances ec2:DescribeRegions kms:GenerateRandom",
	} {
		document, err := TemporaryPolicy(&cluster.Cluster{Name: "lyra.k8s.local"}, seen, role, kops.MigrationRelease)
		actions := regexp.MustCompile(`(ec2|kms|s3|iam|autoscaling):[A-Z][A-Za-z*]+`).FindAllString(document, -1)
		slices.Sort(actions)
		if got := strings.Join(actions, " "); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", role, got, err, want)
		}
	}
}

// kOps 1.36 takes from the workers' role what nodeup of 1.35 asks at each boot: a refusal of any of it ends nodeup
// (v1.35.1:upup/pkg/fi/nodeup/command.go, seedRNG).
func TestTemporaryPolicyLetsWorkerOf135Reboot(t *testing.T) {
	for _, base := range []string{"s3://state/lyra.k8s.local", "s3://state/lyra.k8s.local/"} {
		seen := &cloud.Observation{Groups: []cloud.Group{{
			Name: "nodes", Role: cluster.RoleNode,
			Template:  cloud.Template{Boot: &cloud.BootConfig{Servers: []string{"https://10.0.0.9:3988/"}, KopsVersion: "1.36.2"}},
			Instances: []cloud.Instance{{ID: "i-1", State: "running", Generation: cloud.GenerationOld, Boot: &cloud.BootConfig{ConfigBase: base, KopsVersion: "1.35.2"}}},
		}}}
		document, err := TemporaryPolicy(&cluster.Cluster{Name: "lyra.k8s.local"}, seen, cluster.RoleNode, kops.MigrationRelease)
		if err != nil {
			t.Fatal(err)
		}
		held, err := PoliciesOf(cloud.Role{Kind: cloud.KindPolicy, Policies: map[string]string{"bridge": document}})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []policy.Request{
			{Action: "kms:GenerateRandom", Resource: "*"},
			{Action: "ec2:DescribeInstances", Resource: "*"},
			{Action: "s3:GetObject", Resource: "arn:aws:s3:::state/lyra.k8s.local/igconfig/node/nodes/nodeupconfig.yaml"},
			{Action: "s3:GetObject", Resource: "arn:aws:s3:::state/lyra.k8s.local/cluster-completed.spec"},
		} {
			if d := policy.Evaluate(held, r); d != policy.Allowed {
				t.Errorf("%s: %s of %s is %s", base, r.Action, r.Resource, d)
			}
		}
		if d := policy.Evaluate(held, policy.Request{Action: "s3:GetObject", Resource: "arn:aws:s3:::state/lyra.k8s.local/pki/private/kubernetes-ca/keyset.yaml"}); d == policy.Allowed {
			t.Errorf("%s: the policy lets workers read the cluster's keys", base)
		}
	}
}

// IAM refuses a policy with an ARN of another partition.
func TestTheTemporaryPolicyNamesTheClustersPartition(t *testing.T) {
	const withoutARN = `{"Statement":{"Effect":"Allow","Action":"ec2:DescribeInstanceTypes","Resource":"*"}}`
	seen := &cloud.Observation{
		Groups: []cloud.Group{{Template: cloud.Template{Boot: &cloud.BootConfig{ConfigBase: "s3://state/lyra.k8s.local"}}}},
		Roles:  []cloud.Role{{Roles: []cluster.Role{cluster.RoleNode}, Kind: cloud.KindPolicy, Policies: map[string]string{"nodes": withoutARN}}},
	}
	for zone, partition := range map[string]string{
		"us-east-1a": "aws", "cn-northwest-1b": "aws-cn", "us-gov-west-1a": "aws-us-gov", "eusc-de-east-1a": "aws-eusc",
		"us-iso-east-1a": "aws-iso", "us-isob-east-1a": "aws-iso-b", "eu-isoe-west-1a": "aws-iso-e", "us-isof-south-1a": "aws-iso-f",
	} {
		spec := &cluster.Cluster{Subnets: []cluster.Subnet{{Zone: zone}}}
		document, err := TemporaryPolicy(spec, seen, cluster.RoleNode, kops.MigrationRelease)
		if n := strings.Count(document, `"arn:`); err != nil || n == 0 || strings.Count(document, `"arn:`+partition+":") != n {
			t.Errorf("%s: %v; want only ARNs of %s in\n%s", zone, err, partition, document)
		}
	}
}
