package drift

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	manifest = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: a.k8s.local}
spec:
  kubernetesApiAccess: [0.0.0.0/0, 10.0.0.0/8]
  etcdClusters: [{name: main, etcdMembers: [{name: a}]}]
`
	nodesPolicy = `{"Statement":[{"Effect":"Allow","Action":["ec2:DescribeInstances","kms:GenerateRandom","sqs:SendMessage"],"Resource":"*"}]}`
)

func testCluster(t *testing.T) Cluster {
	t.Helper()
	spec, err := cluster.ParseKopsSpec([]byte(manifest))
	if err != nil {
		t.Fatal(err)
	}
	return Cluster{Name: "a.k8s.local", Spec: spec, Cloud: &cloud.Observation{
		Groups: []cloud.Group{{Name: "nodes", ID: "nodes.a.k8s.local", Desired: 6}},
		Roles:  []cloud.Role{{Name: "nodes.a.k8s.local", Policies: map[string]string{"nodes.a.k8s.local": nodesPolicy}}},
	}}
}

// listed returns a preview in the format of kOps 1.35.1, with a resource and the lines of its fields. In a line, | stands for a tab.
// test/cluster has the real kOps list such edits.
func listed(t *testing.T, action, resource string, lines ...string) preview.Result {
	t.Helper()
	text := fmt.Sprintf("Will %s resources:\n  %s\n", action, resource)
	for _, line := range lines {
		text += "  \t" + strings.ReplaceAll(line, "|", "\t") + "\n"
	}
	resources, err := preview.Parse(text + "\nMust specify --yes to apply changes\n")
	if err != nil {
		t.Fatal(err)
	}
	return preview.Result{Resources: resources}
}

func TestChangesAreClassifiedAndHaveAFix(t *testing.T) {
	const (
		group, template = "AutoscalingGroup/nodes.a.k8s.local", "LaunchTemplate/nodes.a.k8s.local"
		digest          = "@sha256:0123456789012345678901234567890123456789012345678901234567890123"
	)
	modify := func(resource string, lines ...string) preview.Result { return listed(t, "modify", resource, lines...) }
	narrowed := listed(t, "create", "SecurityGroupRule/from-0.0.0.0/0-ingress-tcp-443to443-api-elb.a.k8s.local",
		"SecurityGroup|name:api-elb.a.k8s.local id:sg-1", "CIDR|0.0.0.0/0", "Protocol|tcp", "FromPort|443", "ToPort|443")
	narrowed.Prunable = []preview.Resource{{Name: "sg-1: port=443 protocol=tcp ip=198.51.100.0/24 ipv6="}}
	for _, tt := range []struct {
		preview   preview.Result
		effect    Effect
		text, fix string
	}{
		{narrowed, Opens, "tcp port 443 from 0.0.0.0/0, where it admits 198.51.100.0/24", "--unset spec.api.access --set spec.api.access=10.0.0.0/8 --set spec.api.access=198.51.100.0/24"},
		{modify(group, "MaxSize| 6 -> 3"), Reduces, "6 -> 3, which terminates 3 instances without a drain", "edit instancegroup nodes --name a.k8s.local --set spec.maxSize=6"},
		{modify(group, "MaxSize| 6 -> 8"), Harmless, "6 -> 8", ""},
		{modify(group, "Tags| {a: 1, team: shop} -> {a: 1}"), Removes, "team: shop -> nothing", "spec.cloudLabels=team=shop"},
		{modify(group, "Tags| {a: 1} -> {b: 2, a: 1}"), Harmless, "nothing -> b: 2", ""},
		{modify(template, "InstanceType| m5.2xlarge -> m5.large"), Reduces, "m5.2xlarge -> m5.large", "spec.machineType=m5.2xlarge"},
		{modify(template, "InstanceType| c5.large -> m5.large"), Unclassified, "c5.large -> m5.large", "spec.machineType=c5.large"},
		{modify(template, "HTTPTokens| required -> optional"), Opens, "required -> optional", "spec.instanceMetadata.httpTokens=required"},
		{modify("EBSVolume/a.etcd-main.a.k8s.local", "SizeGB| 50 -> 20"), Reduces, "50 -> 20", "spec.etcdClusters[0].etcdMembers[0].volumeSize=50"},
		{modify("IAMRole/nodes", "PermissionsBoundary| arn-1 -> <nil>", "Tags| {a: 1} -> {a: 1}"), Removes, "arn-1 -> nothing", "spec.iam.permissionsBoundary=arn-1"},
		{modify("Subnet/a", "ResourceBasedNaming| false -> true"), Harmless, "false -> true", ""},
		{modify("NewTask/x", "NewField| a -> b"), Unclassified, "NewField: a -> b", "--lifecycle-overrides NewTask=ExistsAndWarnIfChanges"},
		{listed(t, "create", "EBSVolume/a.etcd-main.a.k8s.local", "SizeGB|20"), Unclassified, "create it, with SizeGB 20", "restore it from a backup"},
		{modify("IAMRolePolicy/node-policyoverride", "ExternalPolicies| [arn:aws:iam::1:policy/shop] -> <nil>"), Removes, "policy/shop -> nothing", "spec.externalPolicies=node=arn:aws:iam::1:policy/shop"},
		{modify("IAMRolePolicy/nodes.a.k8s.local", "PolicyDocument", `|-   "sqs:SendMessage"`), Removes, "sqs:SendMessage -> nothing", `""Action"":[""sqs:SendMessage""]`},
		{modify("IAMRolePolicy/nodes.a.k8s.local", "PolicyDocument", `|+   "iam:PassRole",`), Opens, "nothing -> iam:PassRole", "in the spec"},
		{modify("ManagedFile/coredns", "Contents", "|-   memory: 512Mi", "|+   memory: 170Mi"), Unclassified, `"memory: 512Mi" -> "memory: 170Mi"`, "in the spec"},
		{modify("ManagedFile/config", "Contents", "|-   password: 1234", "|-   admin:hunter2", "|- aHVudGVyMg==", "|- QQ=="), Removes, `"password: (not shown)" and 3 other lines -> nothing`, "in the spec"},
		{modify("ManagedFile/config", "Contents", "|- image: pause:3"+digest, "|+ image: pause:3"), Removes, "pause:3@sha256:012345678901", "reaches the images' registries"},
		{modify("ManagedFile/config", "Contents", "|+ image: pause:3"+digest, "|- image: pause:3"), Harmless, "pause:3@sha256:012345678901", ""},
	} {
		c := testCluster(t)
		changes := c.Changes(tt.preview)
		if len(changes) != 1 || changes[0].Effect != tt.effect || !strings.Contains(changes[0].Text, tt.text) {
			t.Errorf("got %+v; want the effect %d and %q", changes, tt.effect, tt.text)
		} else if fix := c.Fix(changes[0], tt.preview, shell.Target{Name: c.Name}); !strings.Contains(fix, tt.fix) {
			t.Errorf("%s: the fix is %q, want %q", changes[0], fix, tt.fix)
		}
	}
}

func TestDifferencesThatKopsNeverAppliesAreNoChanges(t *testing.T) {
	for resource, lines := range map[string][]string{
		"AutoscalingGroup/nodes": {"WarmPool| <nil> -> name:nodes id:nodes", "TargetGroups| [id:arn-1, name:tcp id:arn-2] -> [name:tcp id:arn-2]"},
		"LoadBalancer/api":       {"WellKnownServices| <nil> -> [kops-controller, kube-apiserver]"},
		"ServerGroup/nodes":      {"NeedUpdate| [nodes-1] -> <nil>"},
		"SecurityGroup/nodes":    {"Description| mine -> Security group for nodes"},
		"EBSVolume/a":            {"KmsKeyId| arn-1 -> <nil>", "Tags| {a: 1, b: 2} -> {b: 2, a: 1}"},
		"LaunchTemplate/nodes":   {"UserData", "|+ NodeupConfigHash: a", "|- NodeupConfigHash: b"},
	} {
		if changes := testCluster(t).Changes(listed(t, "modify", resource, lines...)); len(changes) > 0 {
			t.Errorf("got %v", changes)
		}
	}
}

func TestTheMigrationsOwnPreviewShowsLostActionsAndNothingForeign(t *testing.T) {
	c := testCluster(t)
	p := listed(t, "modify", "IAMRolePolicy/nodes.a.k8s.local", "PolicyDocument", `|-   "kms:GenerateRandom",`, `|-   "ec2:DescribeInstances",`, `|+   "ec2:DescribeInstances"`)
	p.Resources = append(p.Resources, listed(t, "create", "SecurityGroupRule/node-to-elb", "SecurityGroup|name:api-elb.a id:sg-1", "SourceGroup|name:nodes.a id:sg-2").Resources...)
	if got := fmt.Sprint(c.LostActions(p), c.Foreign(p)); got != "map[nodes.a.k8s.local:[kms:GenerateRandom]] []" {
		t.Errorf("got %s", got)
	}
	if got := c.Foreign(listed(t, "modify", "AutoscalingGroup/nodes.a.k8s.local", "MaxSize| 6 -> 3")); len(got) != 1 {
		t.Errorf("got %v; want the smaller group", got)
	}
}

func TestOutsideAWSAFieldWithOnlyOneValueDoesNotBlock(t *testing.T) {
	spec, err := cluster.ParseKopsSpec([]byte(manifest + "  cloudProvider: scaleway\n"))
	if err != nil {
		t.Fatal(err)
	}
	p := listed(t, "modify", "LoadBalancer/api", "Type|  -> LB-S", "LBAddresses| [198.18.3.5] -> <nil>", "Zone| fr-par-2 -> fr-par-1")
	if got := lists.Map(Cluster{Spec: spec}.Changes(p), Change.Blocks); !slices.Equal(got, []bool{false, false, true}) {
		t.Errorf("got %v", got)
	}
}
