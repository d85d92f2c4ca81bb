package iam

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// goldenRole is a role that kOps wrote for one of its own test clusters, and the terms that apply to it.
type goldenRole struct {
	name    string // VERSION/CLUSTER/ROLE
	granted []policy.Policy
	terms   Terms
}

// goldenRoles returns the roles of nodes in all of kOps's test clusters, without those that differ only in the cluster's name.
func goldenRoles(t *testing.T) (all []goldenRole) {
	t.Helper()
	seen := map[string]bool{}
	for _, file := range fixture.GoldenFiles(t, "data/aws_iam_role_policy_*_policy") {
		name := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(file.Path), "aws_iam_role_policy_"), "_policy")
		kind, _, _ := strings.Cut(name, ".")
		role, ok := map[string]cluster.Role{"nodes": cluster.RoleNode, "masters": cluster.RoleControlPlane, "apiservers": cluster.RoleAPIServer}[kind]
		if !ok {
			continue // of a bastion or a service account
		}
		g := goldenRole{name: file.Name() + "/" + kind, granted: readGolden(t, file.Path)}
		if g.terms, ok = goldenTerms(t, file.Kops.Golden(file.Cluster), file.Kops.Minor, role); !ok {
			continue
		}
		if key := strings.ReplaceAll(fmt.Sprint(g.terms, g.granted[0].Statements), g.terms.Cluster, ""); !seen[key] {
			seen[key] = true
			all = append(all, g)
		}
	}
	return all
}

func readGolden(t *testing.T, file string) []policy.Policy {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := policy.Parse(file, data)
	if err != nil {
		t.Fatal(err)
	}
	return []policy.Policy{p}
}

// goldenTerms reads the terms of a test cluster, unless its manifest is none that muster reads. Its stores are in memory,
// which kOps writes as buckets of these names.
func goldenTerms(t *testing.T, folder, version string, role cluster.Role) (Terms, bool) {
	t.Helper()
	release, err := ParseRelease(version)
	if err != nil {
		t.Fatal(err)
	}
	manifests, err := filepath.Glob(filepath.Join(folder, "in-*.yaml"))
	if err != nil || len(manifests) == 0 {
		t.Fatalf("%s has no manifest: %v", folder, err)
	}
	data, err := os.ReadFile(slices.Min(manifests))
	if err != nil {
		t.Fatal(err)
	}
	spec, err := ReadSpec(data)
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Parse(manifests[0], data)
	if err != nil {
		t.Logf("left out: %v", err)
		return Terms{}, false
	}
	path := "clusters.example.com/" + c.Name
	if _, after, ok := strings.Cut(string(data), "configBase: memfs://"); ok {
		path, _, _ = strings.Cut(after, "\n")
	}
	return Terms{
		Role: role, DNSMode: c.DNSMode(release), Release: release, Cluster: c.Name, Partition: "aws-test", Region: "us-test-1",
		State: "placeholder-read-bucket/" + path, Backups: "placeholder-write-bucket/" + path, Spec: spec,
	}, true
}

// TestNothingThatKopsGrantsForAFeatureIsCalledUnneeded checks the table against every role that kOps writes: kOps
// grants all that nodes need, and all that kOps grants is needed, except what the table lists as unused.
func TestNothingThatKopsGrantsForAFeatureIsCalledUnneeded(t *testing.T) {
	counts := map[Necessity]int{}
	roles := goldenRoles(t)
	for _, g := range roles {
		if err := g.terms.Validate(); err != nil {
			t.Errorf("%s: %v", g.name, err)
			continue
		}
		got := Compare(g.granted, g.terms)
		for _, n := range got.Missing {
			t.Errorf("%s: kOps does not grant %v on %v, which %s is said to need", g.name, n.Actions, n.Resources, n.Caller)
		}
		for _, h := range got.Grants {
			counts[h.Necessity]++
			if h.Necessity != Needed && !idle(g.terms, h) {
				t.Errorf("%s: %s is %s (%s)", g.name, h.What, h.Necessity, h.Why)
			}
		}
	}
	t.Logf("%d roles, %v", len(roles), counts)
}

// idle reports whether something is said to have no use because a row of the table says so, by the place in kOps's source
// that alone could call it.
func idle(t Terms, h Grant) bool {
	switch h.Necessity {
	case Excess:
		return slices.ContainsFunc(unusedRows, func(r row) bool { return slices.Contains(r.roles, t.Role) && slices.Contains(r.need.Actions, h.What) })
	case Wider: // a worker that gossips reads objects, and kOps lets it read all about them
		return h.What == "s3:Get*" && t.Role == cluster.RoleNode
	}
	return false
}
