package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// RemovesPermissionsAtOnce reports whether running workers lose the permissions that a kOps update removes from their
// role. Outside AWS the permission came with their user-data, or kOps never revokes it.
func (c Cloud) RemovesPermissionsAtOnce() bool { return c == AWS }

// WorkersUseOwnProfiles reports whether every worker group has a [Group.Profile], so that no update removes permissions
// from them (v1.36.2:pkg/model/awsmodel/iam.go, Build).
func (c *Cluster) WorkersUseOwnProfiles() bool {
	workers := c.GroupsOf(RoleNode)
	return c.Cloud == AWS && len(workers) > 0 && !slices.ContainsFunc(workers, func(g Group) bool { return g.Profile == "" })
}

// CutOffByUpdate returns why workers lose the gossip mesh once kOps 1.36 has replaced the control plane of a cluster in
// the given DNS mode; empty if they do not. kOps's firewall on GCE does not let workers dial the mesh
// (v1.36.2:pkg/model/gcemodel/firewall.go:143), and since 1.36 the control plane dials only its own nodes.
func (c *Cluster) CutOffByUpdate(from DNSMode) string {
	if c.Cloud != GCE || from != Gossip || c.Gossip != nil && c.Gossip.Protocol == ProtocolMemberlist {
		return ""
	}
	return "a kOps 1.36 control plane no longer opens gossip connections to workers, and kOps's firewall on GCE blocks the other direction, so workers never learn its new addresses"
}

// KubernetesMinor returns the minor version of spec.kubernetesVersion, which is a version or the URL of a build with one in
// its path (v1.36.2:pkg/apis/kops/util/versions.go:28).
func (c *Cluster) KubernetesMinor() (minor int, ok bool) {
	text := strings.TrimPrefix(strings.TrimSpace(c.KubernetesVersion), "v")
	if _, rest, isURL := strings.Cut(text, "/v1."); isURL {
		text = "1." + rest
	}
	_, err := fmt.Sscanf(text, "1.%d", &minor)
	return minor, err == nil && minor >= 0
}
