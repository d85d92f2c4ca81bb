package iam

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
)

// Facts describe a cluster whose roles are evaluated.
type Facts struct {
	Cluster string
	DNSMode cluster.DNSMode // under Release
	Release kops.Release    // of the kOps that last updated the cluster
	Spec    Spec
	Seen    *cloud.Observation // nil if the cloud was not observed
}

// Terms returns what decides an IAM role's needs: node role, DNS mode, kOps release and cluster. A role serves nodes of
// all launch template versions, so the result has the oldest kOps that any of them boots with, and gossip as long as
// one of them gossips. If no needs are known for the result, it fails [Terms.Validate].
func (f Facts) Terms(role cloud.Role) Terms {
	t := Terms{DNSMode: f.DNSMode, Release: f.Release, Cluster: f.Cluster, Spec: f.Spec}
	for _, r := range []cluster.Role{cluster.RoleAPIServer, cluster.RoleNode, cluster.RoleControlPlane} {
		if slices.Contains(role.Roles, r) {
			t.Role = r
		}
	}
	if f.Seen != nil {
		for _, g := range f.Seen.Groups {
			for _, b := range bootConfigsOf(g) {
				if store := b.StateStore(); store != "" {
					t.State = store
				}
				if g.Template.Permissions == role.Name {
					t.includeNode(b)
				}
			}
		}
	}
	switch {
	case t.DNSMode == cluster.Gossip: // 1.37 has none
		t.Release = min(t.Release, kops.MigrationRelease)
	case t.DNSMode == cluster.Hybrid && !t.Release.Has(kops.Hybrid): // no worker gossips
		t.DNSMode = cluster.None
	}
	if granted, err := PoliciesOf(role); err == nil {
		t.Partition = PartitionOf(granted)
	}
	return t
}

// bootConfigsOf returns the boot configurations of a group's launch template and live nodes, as far as they were read.
func bootConfigsOf(g cloud.Group) []*cloud.BootConfig {
	all := []*cloud.BootConfig{g.Template.Boot}
	for _, i := range g.Living() {
		all = append(all, i.Boot)
	}
	return slices.DeleteFunc(all, func(b *cloud.BootConfig) bool { return b == nil })
}

// includeNode makes t cover a node that boots with b: it takes b's kOps release if older, and a worker's gossip mode.
func (t *Terms) includeNode(b *cloud.BootConfig) {
	if r, err := ParseRelease(b.KopsVersion); err == nil {
		t.Release = min(t.Release, r)
	}
	if t.Role == cluster.RoleNode && bootconfig.Path(b) == cloud.BootGossip {
		t.DNSMode = cluster.Gossip
	}
}
