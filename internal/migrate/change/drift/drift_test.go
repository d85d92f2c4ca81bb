package drift

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

func TestChangesAreClassifiedAndHaveAnEdit(t *testing.T) {
	const (
		digest     = "@sha256:0123456789012345678901234567890123456789012345678901234567890123"
		autoscaler = "ManagedFile/cluster-autoscaler"
	)
	modify := func(resource string, lines ...string) preview.Result { return listed(t, "modify", resource, lines...) }
	narrowed := listed(t, "create", "SecurityGroupRule/from-0.0.0.0/0-ingress-tcp-443to443-api-elb.a.k8s.local",
		"SecurityGroup|name:api-elb.a.k8s.local id:sg-1", "CIDR|0.0.0.0/0", "Protocol|tcp", "FromPort|443", "ToPort|443")
	narrowed.Prunable = []preview.Resource{{Name: "sg-1: port=443 protocol=tcp ip=198.51.100.0/24 ipv6="}}
	for _, tt := range []struct {
		preview    preview.Result
		effect     Effect
		text, edit string
	}{
		{narrowed, Opens, "tcp port 443 from 0.0.0.0/0, where it admits 198.51.100.0/24", "--unset spec.api.access --set spec.api.access=10.0.0.0/8 --set spec.api.access=198.51.100.0/24"},
		{modify(nodesGroup, "MaxSize| 6 -> 3"), Reduces, "6 -> 3, which terminates 3 instances without a drain", "edit instancegroup nodes --name a.k8s.local --set spec.maxSize=6"},
		{modify(nodesGroup, "MaxSize| 6 -> 8"), Harmless, "6 -> 8", ""},
		{modify(nodesGroup, "MaxInstanceLifetime| 0 -> 86400"), Neutral, "0 -> 86400", ""},
		{modify(nodesGroup, "LoadBalancers| [name:shop id:shop] -> []"), Removes, "shop -> nothing", "'spec.externalLoadBalancers[0].loadBalancerName=shop'"},
		{modify(nodesGroup, "MixedSpotMaxPrice|  -> <nil>", "MixedInstanceOverrides| [m5.large] -> <nil>"), Removes, "m5.large -> nothing", "instances=m5.large"},

		{modify(nodesGroup, "Tags| {a: 1, team: shop} -> {a: 1}"), Removes, "team: shop -> nothing", "spec.cloudLabels=team=shop"},
		{modify(nodesGroup, "Tags| {a: 1} -> {b: 2, a: 1}"), Harmless, "nothing -> b: 2", ""},
		{modify(nodesGroup, "Tags| {Owner: a, b: c, k: x: y, a: 1} -> {a: 1}"), Removes, "Owner: a, b: c", `--set '"spec.cloudLabels=Owner=a, b: c"' --set 'spec.cloudLabels=k: x=y'`},
		{modify(nodesGroup, "Tags| {flow: a -> b, a: 1} -> {a: 1}"), Removes, "flow: a -> b -> nothing", "--set 'spec.cloudLabels=flow=a -> b'"},
		{modify(nodesGroup, "Tags", "| {a: 1, Note: one", "|two, Cost: 4711} -> {a: 1}"), Removes, `Cost: 4711, Note: one\ntwo -> nothing`, "spec.cloudLabels=Cost=4711"},
		{modify("IAMRole/nodes", "Tags| {a: 1, b: 2} -> {b: 2, a: 1}"), Unclassified, "cannot read", ""},
		{modify("TargetGroup/tcp", "Tags| {a: 1, owner: x} -> {a: 2}"), Unclassified, "Tags: a: 1 -> a: 2", ""},

		{modify(nodesTemplate, "InstanceType| m5.2xlarge -> m5.large"), Reduces, "m5.2xlarge -> m5.large", "spec.machineType=m5.2xlarge"},
		{modify(nodesTemplate, "InstanceType| c5.large -> m5.large"), Unclassified, "c5.large -> m5.large", "spec.machineType=c5.large"},
		{modify(nodesTemplate, "HTTPTokens| required -> optional"), Opens, "required -> optional", "spec.instanceMetadata.httpTokens=required"},
		{modify(nodesTemplate, "UserData", "|+ NodeupConfigHash: a", "|- NodeupConfigHash: b"), Neutral, "", ""},
		{modify("NetworkLoadBalancer/api.a.k8s.local", "SecurityGroups| [id:sg-2, id:sg-1] -> [name:api-elb.a.k8s.local id:sg-1]"), Removes, "SecurityGroups: sg-2 -> nothing", "local --set spec.api.loadBalancer.additionalSecurityGroups=sg-2"},
		{modify("EBSVolume/a.etcd-main.a.k8s.local", "SizeGB| 50 -> 20"), Reduces, "50 -> 20", "spec.etcdClusters[0].etcdMembers[0].volumeSize=50"},
		{modify("IAMRole/nodes", "PermissionsBoundary| arn-1 -> <nil>", "Path| / -> /"), Removes, "arn-1 -> nothing", "spec.iam.permissionsBoundary=arn-1"},
		{modify("IAMRolePolicy/node-policyoverride", "ExternalPolicies| [arn:aws:iam::1:policy/shop] -> <nil>"), Removes, "policy/shop -> nothing", "spec.externalPolicies=node=arn:aws:iam::1:policy/shop"},
		{modify("Subnet/a", "ResourceBasedNaming| false -> true"), Harmless, "false -> true", ""},
		{modify("NewTask/x", "NewField| a -> b"), Unclassified, "NewField: a -> b", ""},
		{modify("NewTask/x", "Subnet| name:a id:subnet-1 -> name:a id:subnet-2"), Unclassified, "subnet-1 -> subnet-2", ""},
		{modify("NewTask/x"), Unclassified, "cannot read", ""},
		{listed(t, "create", "EBSVolume/a.etcd-main.a.k8s.local", "SizeGB|20"), Unclassified, "create it, with SizeGB 20", ""},

		{modify("ManagedFile/coredns", "Contents", "|-   memory: 512Mi", "|+   memory: 170Mi"), Unclassified, `"memory: 512Mi" -> "memory: 170Mi"`, ""},
		{modify("ManagedFile/config", "Contents", "|-   password: 1234", "|-   admin:hunter2", "|- aHVudGVyMg==", "|- QQ=="), Removes, `"password: (not shown)" and 3 other lines -> nothing`, ""},
		{modify("ManagedFile/config", "Contents", "|- password: 1", "|+ password: 2"), Unclassified, `Contents in a part that Muster does not show`, ""},
		{modify("ManagedFile/config", "Contents", "|- image: pause:3"+digest, "|+ image: pause:3"), Removes, "pause:3@sha256:012345678901", ""},
		{modify("ManagedFile/config", "Contents", "|+ image: pause:3"+digest, "|- image: pause:3"), Harmless, "pause:3@sha256:012345678901", ""},
		{modify(autoscaler, "Contents", "|...", "|-   - --nodes=2:3:"+nodesRole, "|+   - --nodes=2:6:"+nodesRole), Neutral, "", ""},
		{modify(autoscaler, "Contents", "|...", "|-   - --nodes=2:6:"+nodesRole, "|+   - --nodes=2:3:"+nodesRole), Unclassified, `-> "--nodes=2:3:nodes.a.k8s.local"`, ""},
	} {
		testCluster(t).wantChange(t, tt.preview, tt.effect, tt.text, tt.edit)
	}
}

func TestFilesAreComparedByValue(t *testing.T) {
	const pod = "kind: Pod\nspec:\n  a: 1\n  b: 2\n  c: 3\n  limits:\n    cpu: 2\n  requests:\n    cpu: 1\n"
	for _, tt := range []struct {
		today, after string
		effect       Effect
	}{
		{"{\n  \"memberCount\":  3,\n\t\"etcdVersion\":  \"3.6.11\"\n}", "{\n  \"etcdVersion\": \"3.6.11\",\n  \"memberCount\": 3\n}", Neutral},
		{`{"memberCount": 3}`, `{"memberCount": 1}`, Unclassified},
		{pod + "  # ours\n  name: 'a'", pod + "  name: a", Neutral},
		{pod + `  name: "1"`, pod + "  name: 1", Unclassified},
		{pod[:len(pod)-1], "kind: Pod\nspec:\n  a: 1\n  b: 2\n  c: 3\n  limits:\n    cpu: 1\n  requests:\n    cpu: 2", Unclassified},
		{"a script\n# with a comment", "a script", Removes},
	} {
		p := diffed(t, "ManagedFile/file", "Contents", tt.today, tt.after)
		p.Resources[0].Fields[0].Text.Today = tt.today
		testCluster(t).wantChange(t, p, tt.effect, "", "")
	}
}

// test/previews has what the real kOps lists for untouched clusters. These are what it lists beside an edit, or after one that it never undoes.
func TestDifferencesThatKopsNeverAppliesAreNoChanges(t *testing.T) {
	for resource, lines := range map[string][]string{
		"AutoscalingGroup/nodes": {
			"WarmPool| <nil> -> name:nodes id:nodes", "TargetGroups| [id:arn-1, name:tcp id:arn-2] -> [name:tcp id:arn-2]", "CapacityRebalance| <nil> -> true",
			"Metrics| [GroupInServiceCapacity, GroupMinSize] -> [GroupMinSize]", "MixedSpotInstancePools| 2 -> <nil>", "MixedInstanceOverrides| [] -> <nil>",
		},
		"LaunchTemplate/nodes":    {"InstanceInterruptionBehavior| <nil> -> terminate", "SpotPrice| 0.100000 -> 0.1"},
		"TargetGroup/tcp":         {"Tags| {Name: a, owner: x} -> {Name: a}"},
		"EventBridgeRule/a":       {"Tags| {Name: a, owner: x} -> {Name: a}"},
		"NetworkLoadBalancer/api": {"SecurityGroups| [id:sg-2, id:sg-1] -> [name:api-elb id:sg-1, name:sg-2 id:sg-2]"},
		"SecurityGroup/nodes":     {"Description| mine -> Security group for nodes"},
		"EBSVolume/a":             {"KmsKeyId| arn-1 -> <nil>", "Zones| [a, b] -> [b, a]"},
	} {
		if changes := testCluster(t).Changes(listed(t, "modify", resource, lines...)); len(changes) > 0 {
			t.Errorf("got %v", changes)
		}
	}
}

func TestAFieldThatKopsNeverReadsIsTakenFromTheCloud(t *testing.T) {
	c := testCluster(t)
	c.Cloud.Groups[0].CapacityRebalance = new(false)
	c.wantChange(t, listed(t, "modify", nodesGroup, "CapacityRebalance| <nil> -> true"), Unclassified, "false -> true", "spec.capacityRebalance=false")
}

func TestScalewaysMarkOfAnOutdatedServerIsNoChange(t *testing.T) {
	p := listed(t, "modify", "Instance/nodes-0", "Tags| [a, kops.k8s.io/needs-update] -> [a]", "NeedsUpdate| [7] -> <nil>")
	if changes := testCluster(t, "  cloudProvider: scaleway").Changes(p); len(changes) > 0 {
		t.Errorf("got %v", changes)
	}
}

func TestOutsideAWSAFieldWithOnlyOneValueDoesNotBlock(t *testing.T) {
	p := listed(t, "modify", "LoadBalancer/api", "Size|  -> S", "Zone| fr-par-2 -> fr-par-1")
	p = together(p, listed(t, "create", "Volume/etcd-1.etcd-main.a.k8s.local")) // unless it has data
	if got := lists.Map(testCluster(t, "  cloudProvider: scaleway").Changes(p), Change.Blocks); !slices.Equal(got, []bool{false, true, true}) {
		t.Errorf("got %v", got)
	}
}
