package cluster

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloudinit"
)

// HostsBoothook names the part of a group's user-data that preserves kOps's block in /etc/hosts across reboots.
const HostsBoothook = "muster-preserve-hosts"

// readUserData reads spec.additionalUserData of an instance group.
func (g *Group) readUserData(parts []field) {
	for _, part := range parts {
		name, content := part.at("name").text(), part.at("content").text()
		g.Listed = g.Listed || name == Boothook
		g.PreservesHosts = g.PreservesHosts || name == Boothook || name == HostsBoothook
		if part.at("type").text() == "text/cloud-config" || strings.HasPrefix(content, "#cloud-config") {
			g.Hosts = g.Hosts.AfterCloudConfig([]byte(content))
		}
	}
}

// HostsAtBoot reports whether cloud-init rewrites /etc/hosts on the nodes of a group. node is the evidence from one of
// those nodes, or zero if none was inspected.
func (c *Cluster) HostsAtBoot(g Group, node cloudinit.Evidence) cloudinit.Evidence {
	return cloudinit.Combine(cloudinit.FromImage(g.Image, c.Cloud == AWS), g.Hosts, node)
}
