package iam

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// termsOf are the terms of kOps's own test clusters.
func termsOf(role cluster.Role, dnsMode cluster.DNSMode, release kops.Release) Terms {
	return Terms{
		Role: role, DNSMode: dnsMode, Release: release, Cluster: "minimal.k8s.local", Partition: "aws-test", Region: "us-test-1",
		State:   "placeholder-read-bucket/clusters.example.com/minimal.k8s.local",
		Backups: "placeholder-write-bucket/clusters.example.com/minimal.k8s.local",
		Spec:    Spec{Read: true, On: []Feature{Termination}},
	}
}

func TestNeedsAgainstWhatKopsGrants(t *testing.T) {
	none := termsOf(cluster.RoleControlPlane, cluster.None, kops.Release136)
	none.Cluster, none.Spec = "minimal.example.com", none.Spec.With(Registry)
	none.State, none.Backups = "placeholder-read-bucket/tests/minimal.example.com", "placeholder-write-bucket/tests/minimal.example.com"
	irsa := termsOf(cluster.RoleControlPlane, cluster.Gossip, kops.Release136)
	irsa.Spec.ServiceAccounts = true
	registry := func(t Terms) Terms { t.Spec = t.Spec.With(Registry); return t }
	tests := []struct {
		name, fixture string
		terms         Terms
		equal         bool // else narrower
	}{
		{"1.36 gossip worker needs less of the state store", "1.36-gossip-worker", termsOf(cluster.RoleNode, cluster.Gossip, kops.Release136), false},
		{"1.35 gossip worker needs what the 1.36 one does", "1.35-gossip-worker", termsOf(cluster.RoleNode, cluster.Gossip, kops.Release135), false},
		{"1.36 hybrid worker", "1.36-hybrid-worker", registry(termsOf(cluster.RoleNode, cluster.Hybrid, kops.Release136)), true},
		{"1.36 None worker", "1.36-none-worker", registry(termsOf(cluster.RoleNode, cluster.None, kops.Release136)), true},
		{"1.37 None worker", "1.37-none-worker", registry(termsOf(cluster.RoleNode, cluster.None, kops.Release137)), true},
		{"1.35 None worker needs what the 1.36 one does", "1.35-none-worker", registry(termsOf(cluster.RoleNode, cluster.None, kops.Release135)), false},
		{"1.36 control plane", "1.36-gossip-control-plane", termsOf(cluster.RoleControlPlane, cluster.Gossip, kops.Release136), true},
		{"1.36 control plane of None", "1.36-none-control-plane", none, true},
		{"1.36 control plane whose add-ons have roles", "1.36-gossip-irsa-control-plane", irsa, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if err := tt.terms.Validate(); err != nil {
				t.Fatal(err)
			}
			kops := readFixture(t, tt.fixture)
			needed := []policy.Policy{PolicyOf(slices.DeleteFunc(Needs(tt.terms), func(n Need) bool { return n.Older }))}
			if got := policy.Prove(needed, kops); got.Verdict != policy.Subset {
				t.Errorf("needs go beyond what kOps grants: %+v %v", got, got.Counter)
			}
			got := policy.Prove(kops, needed)
			if want := map[bool]policy.Verdict{true: policy.Subset, false: policy.NotSubset}[tt.equal]; got.Verdict != want {
				t.Errorf("what kOps grants against needs: %q with %v; want %q", got.Verdict, got.Counter, want)
			}
		})
	}
}

func TestAWorkerOf137NeedsNothing(t *testing.T) {
	if got := Needs(termsOf(cluster.RoleNode, cluster.None, kops.Release137)); len(got) != 0 {
		t.Errorf("Needs = %v; want none", got)
	}
}

func TestTermsThatMeanNothingAreRefused(t *testing.T) {
	tests := []struct {
		name  string
		terms Terms
		want  string
	}{
		{"bastion", termsOf(cluster.RoleBastion, cluster.None, kops.Release136), `no permissions are known for role "Bastion"`},
		{"no topology", termsOf(cluster.RoleNode, "", kops.Release136), `no permissions are known for DNS mode ""`},
		{"hybrid before 1.36", termsOf(cluster.RoleNode, cluster.Hybrid, kops.Release135), "kOps 1.35 has no DNS mode hybrid"},
		{"gossip after 1.36", termsOf(cluster.RoleNode, cluster.Gossip, kops.Release137), "kOps 1.37 does not support gossip"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if err := tt.terms.Validate(); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("Check = %v; want %q", err, tt.want)
			}
		})
	}
}

func TestEveryNeedHasACallerAndAReason(t *testing.T) {
	for _, r := range rows {
		n := r.need
		if r.unused && n.Why != "" && len(n.Actions) > 0 && len(n.Resources) > 0 {
			continue
		}
		if n.Name == "" || n.Caller == "" || n.Why == "" || len(n.Actions) == 0 || len(n.Resources) == 0 {
			t.Errorf("row %+v is not complete", r)
		}
	}
}

func standings(c Comparison) map[string]Necessity {
	m := map[string]Necessity{}
	for _, h := range c.Grants {
		m[h.What] = h.Necessity
	}
	return m
}

func TestCompareGrantedWithNeeded(t *testing.T) {
	terms := termsOf(cluster.RoleNode, cluster.Hybrid, kops.Release136)
	got := Compare(readFixture(t, "1.35-gossip-worker"), terms)
	want := map[string]Necessity{
		"autoscaling:DescribeAutoScalingInstances": Excess, "ec2:DescribeInstances": Excess, "ec2:DescribeInstanceTypes": Needed,
		"ec2:DescribeRegions": Excess, "iam:GetServerCertificate": Excess, "iam:ListServerCertificates": Excess, "kms:GenerateRandom": Excess,
		"s3:Get*": Excess, "s3:GetBucketLocation": Excess, "s3:GetEncryptionConfiguration": Excess, "s3:ListBucket": Excess, "s3:ListBucketVersions": Excess,
	}
	if diff := cmp.Diff(want, standings(got)); diff != "" {
		t.Errorf("a worker that kept the role of gossip (-want +got):\n%s", diff)
	}
	if len(got.Missing) != 0 || got.IsMinimal() {
		t.Errorf("missing %v, clean %v; want nothing missing and not clean", got.Missing, got.IsMinimal())
	}

	terms.DNSMode = cluster.Gossip
	got = Compare(readFixture(t, "1.36-hybrid-worker"), terms)
	var missing []string
	for _, n := range got.Missing {
		missing = append(missing, n.Actions...)
	}
	slices.Sort(missing)
	if diff := cmp.Diff([]string{"ec2:DescribeInstances", "s3:GetBucketLocation", "s3:GetObject", "s3:ListBucket"}, missing); diff != "" {
		t.Errorf("a gossip worker whose role was narrowed lacks (-want +got):\n%s", diff)
	}

	got = Compare(readFixture(t, "1.36-gossip-worker"), terms)
	if s := standings(got)["s3:Get*"]; s != Wider {
		t.Errorf("s3:Get* is %q; want %q", s, Wider)
	}
}

func TestCompareKnowsDenials(t *testing.T) {
	terms := termsOf(cluster.RoleNode, cluster.None, kops.Release137)
	granted := policyOf(statementOf(policy.Allow, []string{"s3:GetObject"}, []string{"*"}), statementOf(policy.Deny, []string{"s3:*"}, []string{"*"}))
	if got := Compare(granted, terms); !got.IsMinimal() {
		t.Errorf("Compare = %+v; what is denied is not held", got)
	}
}

func TestCompareWithoutNamesTakesAny(t *testing.T) {
	terms := Terms{Role: cluster.RoleControlPlane, DNSMode: cluster.Gossip, Release: kops.Release136}
	got := Compare(readFixture(t, "1.36-gossip-control-plane"), terms)
	for _, h := range got.Grants {
		if h.Necessity != Needed {
			t.Errorf("%s is %q (%s); want needed", h.What, h.Necessity, h.Why)
		}
	}
	for _, n := range got.Missing {
		t.Errorf("%v on %v is missing; some of it is held", n.Actions, n.Resources)
	}
	// A permission that is not granted at all is still missing.
	lessRole := policy.Policy{Version: policy.Version2012, Statements: []policy.Statement{statementOf(policy.Allow, []string{"s3:Get*"}, []string{"arn:aws:s3:::other"})}}
	if got := Compare([]policy.Policy{lessRole}, terms); !slices.ContainsFunc(got.Missing, func(n Need) bool { return n.Name == "MountEtcdVolumes" }) {
		t.Errorf("missing %v; want etcd's volumes among it", got.Missing)
	}
}

func TestDiff(t *testing.T) {
	got := Diff(readFixture(t, "1.35-gossip-worker"), readFixture(t, "1.36-hybrid-worker"))
	what := func(hs []Grant) (names []string) {
		for _, h := range hs {
			names = append(names, h.What)
		}
		return names
	}
	wantLost := []string{
		"autoscaling:DescribeAutoScalingInstances", "ec2:DescribeInstances", "ec2:DescribeRegions", "iam:GetServerCertificate",
		"iam:ListServerCertificates", "kms:GenerateRandom", "s3:Get*", "s3:GetBucketLocation", "s3:GetEncryptionConfiguration", "s3:ListBucket", "s3:ListBucketVersions",
	}
	if diff := cmp.Diff(wantLost, what(got.Lost)); diff != "" {
		t.Errorf("lost (-want +got):\n%s", diff)
	}
	if len(got.Gained) != 7 || got.Narrower.Verdict != policy.NotSubset || got.Wider.Verdict != policy.NotSubset {
		t.Errorf("Diff = %+v; want the seven actions of the registry gained, and neither within the other", got)
	}
}
