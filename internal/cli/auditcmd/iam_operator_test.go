package auditcmd

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/kops"
)

func TestAnOperatorChangesNothingButClusters(t *testing.T) {
	const atlas, role = "atlas.k8s.local", "arn:aws:iam::123456789012:role/"
	tests := []struct {
		name, flag string
		role, tag  string // of what is to be changed
		want       policy.Decision
	}{
		{"the cluster that is named", atlas, "nodes." + atlas, atlas, policy.Allowed},
		{"another cluster", atlas, "nodes.lyra.k8s.local", "lyra.k8s.local", policy.Denied},
		{"what is no cluster's", atlas, "admin", "", policy.Denied},
		{"any cluster, without a name", "", "nodes.lyra.k8s.local", "lyra.k8s.local", policy.Allowed},
		{"what is no cluster's, without a name", "", "admin", "", policy.Denied},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			p := operatorOptions{name: tt.flag, partition: "aws", changes: true}.policy()
			for _, action := range aws.ChangePermissions() {
				r := policy.Request{Action: action, Resource: "*"}
				switch {
				case policy.MatchesAction("*:Describe*", action), policy.MatchesAction("route53:List*", action), action == "cloudwatch:GetMetricStatistics",
					slices.Contains(aws.Permissions(), action):
					continue
				case policy.MatchesAction("iam:*", action):
					r.Resource = role + tt.role
				case action == "elasticloadbalancing:DeleteListener":
					r.Resource = "arn:aws:elasticloadbalancing:us-east-1:123456789012:listener/net/" + map[bool]string{true: kops.AWSName("api", tt.tag), false: "shop"}[tt.tag != ""] + "/1/2"
				case tt.tag != "":
					r.Context = map[string][]string{"aws:ResourceTag/KubernetesCluster": {tt.tag}, "aws:RequestTag/KubernetesCluster": {tt.tag}}
				}
				if got := policy.Evaluate([]policy.Policy{p}, r); got != tt.want {
					t.Errorf("%s: %s, want %s", r, got, tt.want)
				}
			}
		})
	}
}

func TestThePolicyForOneClusterHasItsOwnResourcesAndNoNeighbours(t *testing.T) {
	const east, west = "analytics-production-east.k8s.local", "analytics-production-west.k8s.local"
	const elb, ec2 = "arn:aws:elasticloadbalancing:us-east-1:123456789012:", "arn:aws:ec2:us-east-1:123456789012:"
	own, err := resourcesInSpec([]byte(`kind: Cluster
spec: {api: {loadBalancer: {securityGroupOverride: sg-1}}}
---
kind: InstanceGroup
spec:
  role: Node
  securityGroupOverride: sg-2
  externalLoadBalancers:
  - targetGroupArn: "` + elb + `targetgroup/shop/1"
  - loadBalancerName: legacy
  - targetGroupArn: "*"
`))
	if err != nil {
		t.Fatal(err)
	}
	own.balancer = kops.Truncate(kops.AWSName("api", east) + "-1700000000")
	printed := []policy.Policy{operatorOptions{name: east, partition: "aws", changes: true, own: own}.policy()}

	for _, tt := range []struct {
		action, resource string
		want             policy.Decision
	}{
		{"elasticloadbalancing:DeleteListener", elb + "listener/net/" + kops.AWSName("api", east) + "/1/2", policy.Allowed},
		{"elasticloadbalancing:DeleteListener", elb + "listener/net/" + own.balancer + "/1/2", policy.Allowed},
		{"elasticloadbalancing:DeleteListener", elb + "listener/net/" + kops.AWSName("api", west) + "/1/2", policy.Denied},
		{"elasticloadbalancing:DeregisterTargets", elb + "targetgroup/shop/1", policy.Allowed},
		{"elasticloadbalancing:RegisterTargets", elb + "targetgroup/shop/1", policy.Allowed},
		{"elasticloadbalancing:DeleteTargetGroup", elb + "targetgroup/shop/1", policy.Denied},
		{"elasticloadbalancing:DeregisterTargets", elb + "targetgroup/bank/1", policy.Denied},
		{"elasticloadbalancing:DeregisterInstancesFromLoadBalancer", elb + "loadbalancer/legacy", policy.Allowed},
		{"elasticloadbalancing:RegisterInstancesWithLoadBalancer", elb + "loadbalancer/legacy", policy.Allowed},
		{"elasticloadbalancing:DeleteLoadBalancer", elb + "loadbalancer/legacy", policy.Denied},
		{"ec2:AuthorizeSecurityGroupIngress", ec2 + "security-group/sg-1", policy.Allowed},
		{"ec2:RevokeSecurityGroupIngress", ec2 + "security-group/sg-2", policy.Allowed},
		{"ec2:AuthorizeSecurityGroupIngress", ec2 + "security-group/sg-3", policy.Denied},
	} {
		request := policy.Request{Action: tt.action, Resource: tt.resource}
		if got := policy.Evaluate(printed, request); got != tt.want {
			t.Errorf("%s: %s, want %s", request, got, tt.want)
		}
	}
}

// kops runs under the identity that migrates, and reads the cluster's keysets and secrets in every update.
func TestOnlyThePolicyForAMigrationReadsKeysAndSecrets(t *testing.T) {
	const atlas, lyra = "atlas.k8s.local", "lyra.k8s.local"
	const key, secret = "/pki/private/kubernetes-ca/keyset.yaml", "/secrets/admin"
	readOnly, one, fleet := operatorOptions{}, operatorOptions{changes: true, name: atlas}, operatorOptions{changes: true}
	tests := []struct {
		options operatorOptions
		object  string
		want    policy.Decision
	}{
		{readOnly, atlas + "/config", policy.Allowed},
		{readOnly, atlas + key, policy.ExplicitlyDenied},
		{readOnly, atlas + secret, policy.ExplicitlyDenied},
		{one, atlas + key, policy.Allowed},
		{one, atlas + secret, policy.Allowed},
		{one, "muster-fleets/1234.json", policy.Allowed},
		{one, lyra + key, policy.Denied}, // but not explicitly: the identity may manage that cluster under another policy
		{fleet, lyra + key, policy.Allowed},
		{fleet, lyra + secret, policy.Allowed},
	}
	for _, tt := range tests {
		tt.options.state, tt.options.partition = "s3://kops-state/prod", "aws"
		p := tt.options.policy()
		request := policy.Request{Action: "s3:GetObject", Resource: "arn:aws:s3:::kops-state/prod/" + tt.object}
		if got := policy.Evaluate([]policy.Policy{p}, request); got != tt.want {
			t.Errorf("%+v: %s is %s; want %s", tt.options, tt.object, got, tt.want)
		}
	}
}
