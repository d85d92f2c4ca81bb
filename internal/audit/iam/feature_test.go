package iam

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

func specOf(t *testing.T, yaml string) Spec {
	t.Helper()
	s, err := ReadSpec([]byte("kind: Cluster\nmetadata: {name: a.k8s.local}\nspec: " + yaml))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestAFeatureKeepsItsPermissions checks each field that enables a feature against an action that the feature needs.
func TestAFeatureKeepsItsPermissions(t *testing.T) {
	both := []cluster.Role{cluster.RoleNode, cluster.RoleControlPlane}
	tests := []struct {
		spec   string // in the first API version
		later  string // in the second, where it differs
		roles  []cluster.Role
		action string
	}{
		{"{networking: {amazonvpc: {}}}", "{networking: {amazonVPC: {}}}", both, "ec2:AssignPrivateIpAddresses"},
		{"{networking: {calico: {}}}", "", both, "ec2:ModifyNetworkInterfaceAttribute"},
		{"{networking: {cilium: {ipam: eni}}}", "", []cluster.Role{cluster.RoleControlPlane}, "ec2:CreateNetworkInterface"},
		{"{networking: {kuberouter: {}}}", "{networking: {kubeRouter: {}}}", []cluster.Role{cluster.RoleNode}, "ec2:ModifyInstanceAttribute"},
		{"{networking: {kindnet: {}}}", "", both, "ec2:ModifyInstanceAttribute"},
		{"{networking: {kubenet: {}}}", "", []cluster.Role{cluster.RoleControlPlane}, "ec2:CreateRoute"},
		{"{networking: {cilium: {}}, nonMasqueradeCIDR: '::/0'}", "{networking: {cilium: {}, nonMasqueradeCIDR: '::/0'}}", both, "ec2:AssignIpv6Addresses"},
		{"{iam: {allowContainerRegistry: true}}", "", both, "ecr:GetAuthorizationToken"},
		{"{containerd: {useECRCredentialsForMirrors: true}}", "", both, "ecr:BatchImportUpstreamImage"},
		{"{snapshotController: {enabled: true}}", "", []cluster.Role{cluster.RoleControlPlane}, "ec2:DeleteSnapshot"},
		{"{awsLoadBalancerController: {enabled: true, enableWAFv2: true}}", "{cloudProvider: {aws: {loadBalancerController: {enabled: true, enableWAFv2: true}}}}",
			[]cluster.Role{cluster.RoleControlPlane}, "wafv2:AssociateWebACL"},
		{"{}", "", []cluster.Role{cluster.RoleControlPlane}, "sqs:ReceiveMessage"}, // the termination handler is on by default
		{"{cloudConfig: {nlbSecurityGroupMode: Managed}}", "{cloudProvider: {aws: {nlbSecurityGroupMode: Managed}}}",
			[]cluster.Role{cluster.RoleControlPlane}, "elasticloadbalancing:SetSecurityGroups"},
	}
	for _, tt := range tests {
		for _, text := range []string{tt.spec, tt.later} {
			if text == "" {
				continue
			}
			on, off := specOf(t, text), specOf(t, "{nodeTerminationHandler: {enabled: false}}")
			for _, role := range tt.roles {
				for release := kops.OldestReleaseWithKnownIAM; release <= kops.Release137; release++ {
					terms := Terms{Role: role, DNSMode: cluster.None, Release: release, Cluster: "a.k8s.local", Spec: on}
					name := fmt.Sprintf("%s, %s, kOps %s", text, role, release)
					if _, ok := firstMatchingNeed(tt.action, Needs(terms)); !ok && !slices.Contains([]string{"ecr:BatchImportUpstreamImage"}, tt.action) {
						t.Errorf("%s: %s is not among the needs", name, tt.action)
					}
					granted := policyOf(statementOf(policy.Allow, []string{tt.action}, []string{"*"}, equals(resourceTag, "a.k8s.local")))
					for _, spec := range []Spec{on, off, {}} {
						terms.Spec = spec
						if got := newClassifier(granted, nil, terms).classifyAction(tt.action); got.Necessity == Excess {
							t.Errorf("%s: %s is not needed (%s) with %v", name, tt.action, got.Why, spec)
						}
					}
				}
			}
		}
	}
}

func TestReadSpec(t *testing.T) {
	got, err := ReadSpec([]byte(`kind: Cluster
spec:
  configBase: s3://store/a.k8s.local
  keyStore: s3://keys/a.k8s.local/pki
  secretStore: s3://store/a.k8s.local/secrets
  dnsZone: Z123
  iam: {useServiceAccountExternalPermissions: true}
  karpenter: {enabled: true}
  networking: {calico: {awsSrcDstCheck: DoNothing}}
  warmPool: {enableLifecycleHook: true}
  etcdClusters:
  - {name: main, backups: {backupStore: "s3://backups/main"}}
  - {name: cilium}
---
kind: List
items:
- {kind: InstanceGroup, spec: {role: Node, containerd: {nvidiaGPU: {enabled: true}}}}
- {kind: InstanceGroup, spec: {role: APIServer, warmPool: {maxSize: 0}}}
`))
	if err != nil {
		t.Fatal(err)
	}
	want := Spec{
		Read: true, On: []Feature{Nvidia, WarmPools}, ServiceAccounts: true, Zone: "Z123",
		Stores: []string{"keys/a.k8s.local/pki"}, Etcd: []string{"backups/main", "cilium"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("ReadSpec (-want +got):\n%s", diff)
	}
	terms := termsOf(cluster.RoleControlPlane, cluster.None, kops.Release136)
	terms.Spec = got
	for _, n := range Needs(terms) {
		if all := strings.Join(n.Resources, " "); n.Name == "KeepEtcdBackups" && all != "arn:aws-test:s3:::backups/main/* arn:aws-test:s3:::"+terms.Backups+"/backups/etcd/cilium/*" {
			t.Errorf("etcd's backups are at %s", all)
		}
	}
	if _, err := ReadSpec([]byte("a: [")); err == nil {
		t.Error("ReadSpec takes what is no YAML")
	}
}

// TestAddedPoliciesAreNeverCalledUnneeded: what kOps never grants, or did not write, is unknown and not unneeded.
func TestAddedPoliciesAreNeverCalledUnneeded(t *testing.T) {
	terms := termsOf(cluster.RoleNode, cluster.None, kops.Release136)
	document := func(action, resource string) string {
		return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"` + action + `","Resource":"` + resource + `"}}`
	}
	const name = "nodes.minimal.k8s.local"
	tests := []struct {
		name, policy, document, action string
		want                           Necessity
	}{
		{"what no kOps grants", name, document("sqs:SendMessage", "*"), "sqs:SendMessage", Unknown},
		{"what only gossip asks", name, document("ec2:DescribeInstances", "*"), "ec2:DescribeInstances", Excess},
		{"the same, added by hand", "additional." + name, document("ec2:DescribeInstances", "*"), "ec2:DescribeInstances", Unknown},
		{"objects of somebody's own", name, document("s3:GetObject", "arn:aws-test:s3:::data/*"), "s3:GetObject", Unknown},
		{"what only nodeup of 1.35 asks", name, document("kms:GenerateRandom", "*"), "kms:GenerateRandom", Excess},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := CompareRole(cluster.AWS, cloud.Role{Name: name, Policies: map[string]string{tt.policy: tt.document}}, terms)
			if err != nil {
				t.Fatal(err)
			}
			if s := standings(got)[tt.action]; s != tt.want {
				t.Errorf("%s is %q; want %q; %+v", tt.action, s, tt.want, got.Grants)
			}
		})
	}
}

// TestARoleServesItsOldestNodes: the policy of a role is one for all generations.
func TestARoleServesItsOldestNodes(t *testing.T) {
	role := cloud.Role{Name: "nodes.a.k8s.local", Roles: []cluster.Role{cluster.RoleNode}}
	old := cloud.Instance{ID: "i-1", State: "running", Boot: &cloud.BootConfig{ConfigBase: "s3://store/a.k8s.local/", KopsVersion: "1.35.2"}}
	group := cloud.Group{Role: cluster.RoleNode, Template: cloud.Template{Permissions: role.Name, Boot: &cloud.BootConfig{Servers: []string{"https://10.0.0.1:3988/"}, KopsVersion: "1.36.2"}}}
	facts := Facts{Cluster: "a.k8s.local", DNSMode: cluster.Hybrid, Release: kops.Release136, Seen: &cloud.Observation{Groups: []cloud.Group{group}}}
	if got := facts.Terms(role); got.DNSMode != cluster.Hybrid || got.Release != kops.Release136 || got.Role != cluster.RoleNode {
		t.Errorf("after the roll: %+v", got)
	}
	facts.Seen.Groups[0].Instances = []cloud.Instance{old}
	if got := facts.Terms(role); got.DNSMode != cluster.Gossip || got.Release != kops.Release135 || got.State != "store/a.k8s.local" {
		t.Errorf("with an old worker: %+v", got)
	}
}

// TestARenderedPolicyIsOneThatAWSTakes: statements have names of their own, and an inline policy has 10,240 characters at
// most without white space (IAM user guide, quotas).
func TestARenderedPolicyIsOneThatAWSTakes(t *testing.T) {
	everything := Spec{Read: true}.With(Registry, RegistryCache, AmazonVPC, IPv6, WarmPools, WarmServers, Nvidia, Encryption, Termination, Snapshots, Balancers, WAFv2, Shield, ManagedGroups)
	for _, role := range []cluster.Role{cluster.RoleNode, cluster.RoleControlPlane, cluster.RoleAPIServer} {
		for _, dnsMode := range []cluster.DNSMode{cluster.Gossip, cluster.None, cluster.Public} {
			for release := kops.OldestReleaseWithKnownIAM; release <= kops.Release137; release++ {
				terms := termsOf(role, dnsMode, release)
				if terms.Spec = everything; terms.Validate() != nil {
					continue
				}
				p := PolicyOf(Needs(terms))
				seen := map[string]bool{}
				for _, s := range p.Statements {
					if seen[s.Sid] || strings.ContainsAny(s.Sid, " -_") {
						t.Errorf("%s, %s, kOps %s: statement %s is there twice, or no name that AWS takes", role, dnsMode, release, s.Sid)
					}
					seen[s.Sid] = true
				}
				if n := len(jsonOf(t, p)); n > 10240 {
					t.Errorf("%s, %s, kOps %s: the policy has %d characters", role, dnsMode, release, n)
				}
			}
		}
	}
}

func TestAFeatureIsOnHoweverTheManifestIsWritten(t *testing.T) {
	const object = `{"kind": "Cluster", "spec": {"networking": {"amazonvpc": {}}, "iam": {"allowContainerRegistry": true}, "nodeTerminationHandler": {"enabled": false}}}`
	for name, text := range map[string]string{
		"an array, as kops get -o json prints": "[" + object + "]",
		"a List":                               `{"kind": "List", "items": [` + object + "]}",
		"merge keys, and the words of YAML 1.1": `kind: Cluster
defaults: &defaults {networking: {amazonvpc: {}}, iam: {allowContainerRegistry: no}}
spec:
  <<: [*defaults, {networking: {calico: {}}}]
  iam: {<<: {allowContainerRegistry: yes}}
  nodeTerminationHandler: {enabled: off}
`,
	} {
		got, err := ReadSpec([]byte(text))
		if want := (Spec{}).With(AmazonVPC, Registry).On; err != nil || !slices.Equal(got.On, want) {
			t.Errorf("%s: got %q, %v; want %q", name, got.On, err, want)
		}
	}
}
