package audit

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// kOps 1.37 removes IAM permissions at once, while the nodes of 1.36 run until they are replaced. That loses no node:
//
//   - nodeup 1.36 calls ec2:DescribeInstanceTypes only for the Amazon VPC CNI, Cilium's ENI mode and NVIDIA GPUs
//     (v1.36.2:nodeup/pkg/model/kubelet.go:765, upup/pkg/fi/nodeup/command.go:272), and 1.37 keeps the permission in just those
//     cases (v1.37.0:pkg/model/iam/iam_builder.go:863). A reboot does not depend on nodeup, and new nodes run that of 1.37.
//   - etcd-manager calls ec2:DescribeRegions only if S3 does not tell it the region of its backup bucket.
//
// So it is something to expect, and no blocker.

// describeRemovedPermissions compares the roles that kOps 1.37 writes with those of the live nodes.
func (in Input) describeRemovedPermissions(r *Report, release kops.Release) {
	if current, _ := in.release(); in.Spec.Cloud != cluster.AWS || release.Has(kops.NodeupPermissionsOf136) || !current.Has(kops.NodeupPermissionsOf136) {
		return
	}
	for _, role := range []struct {
		cluster.Role
		policy string // the key in spec.additionalPolicies
	}{{cluster.RoleNode, "node"}, {cluster.RoleControlPlane, "master"}} {
		if !slices.ContainsFunc(in.Spec.GroupsOf(role.Role), func(g cluster.Group) bool { return g.Profile == "" }) {
			continue // kOps does not write this role
		}
		for _, n := range in.removedBy137(role.Role) {
			harm := "No node needs it, but a pod that uses the instance's role may"
			if n.Caller != "nodeup" {
				harm = "Until the nodes are replaced, " + n.Caller + " " + n.Why
			}
			r.addExpectation("IAM permissions", "kOps %s removes %s from the role of %s instance groups at once. %s. To keep it, allow it in spec.additionalPolicies.%s",
				release, strings.Join(n.Actions, ", "), role.Role, harm, role.policy)
		}
	}
}

// removedBy137 returns the permissions that kOps 1.36 grants a role for the binaries on a node, and 1.37 does not.
// Add-ons are left out: the update replaces them together with the role.
func (in Input) removedBy137(role cluster.Role) []iam.Need {
	terms := iam.Terms{Role: role, DNSMode: cluster.None, Release: kops.FirstReleaseWithoutGossip, Spec: in.Manifest.Permissions}
	var kept []string
	for _, n := range iam.Needs(terms) {
		kept = append(kept, n.Actions...)
	}
	terms.Release = kops.MigrationRelease
	return slices.DeleteFunc(iam.Needs(terms), func(n iam.Need) bool {
		removed := slices.ContainsFunc(n.Actions, func(action string) bool { return !slices.Contains(kept, action) })
		return !removed || n.Caller != "nodeup" && n.Caller != "etcd-manager"
	})
}
