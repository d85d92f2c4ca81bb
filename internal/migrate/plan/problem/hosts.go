package problem

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// observeHosts chooses the instance groups that need the boothook that preserves /etc/hosts, and records in the start
// states whether they have it. o is nil for a problem that is made from a spec alone.
func (p builder) observeHosts(c *cluster.Cluster, o *cloud.Observation, a plan.Options) {
	var missing, unapplied bool
	for _, g := range c.Groups {
		applied := p.templatePreservesHosts(o, g)
		needed := slices.Contains(a.PreserveHosts, g.Name)
		if !a.Planned && p.MovesOffGossip(g.Role) && !(g.PreservesHosts && applied) {
			hosts := c.HostsAtBoot(g, a.Nodes[g.Name])
			if g.Karpenter && hosts.Hosts == cloudinit.Rewritten {
				p.Blocked = append(p.Blocked, karpenterHostsBlocker(g.Name, hosts.Source))
			}
			if needed = hosts.NeedsBoothook() && !g.Karpenter; !needed && hosts.Hosts == cloudinit.Unknown && !g.PreservesHosts {
				p.HostsUnknown = append(p.HostsUnknown, g.Name)
			}
		}
		if needed {
			p.PreserveHosts = append(p.PreserveHosts, g.Name)
			missing = missing || !g.PreservesHosts
			unapplied = unapplied || g.Role == cluster.RoleNode && !applied
		}
	}
	for i := range p.Starts {
		p.Starts[i].State.BoothookMissing, p.Starts[i].State.BoothookUnapplied = missing, unapplied
	}
}

// templatePreservesHosts reports whether a group's next instance has the boothook. Without a launch template to read, the
// spec decides.
func (p builder) templatePreservesHosts(o *cloud.Observation, g cluster.Group) bool {
	if o != nil && kops.On(p.Cloud).HasTemplates {
		for _, seen := range o.Groups {
			if seen.Name == g.Name && seen.Template.Boot != nil {
				return seen.Template.Boot.PreservesHosts
			}
		}
	}
	return g.PreservesHosts
}

// CheckHosts compares the plan with what running nodes show, by instance group. It returns the groups that need the
// boothook and do not get it from the plan, and those of which that is still unknown, each with the evidence.
func CheckHosts(p plan.Problem, c *cluster.Cluster, nodes map[string]cloudinit.Evidence) (unprotected, unknown []string) {
	for _, g := range c.Groups {
		if !p.MovesOffGossip(g.Role) || g.PreservesHosts || slices.Contains(p.PreserveHosts, g.Name) {
			continue
		}
		// Where the plan had evidence, a log that is unreadable now does not refute it.
		assumed := slices.Contains(p.HostsUnknown, g.Name)
		switch hosts := c.HostsAtBoot(g, nodes[g.Name]); {
		case hosts.Hosts == cloudinit.Rewritten, assumed && hosts.NeedsBoothook() && !g.Karpenter:
			unprotected = append(unprotected, fmt.Sprintf("%s (%s)", g.Name, hosts.Source))
		case assumed && hosts.Hosts == cloudinit.Unknown:
			unknown = append(unknown, fmt.Sprintf("%s (%s)", g.Name, hosts.Source))
		}
	}
	return unprotected, unknown
}

// karpenterHostsBlocker is the blocker of a Karpenter group on whose nodes cloud-init rewrites /etc/hosts.
func karpenterHostsBlocker(group, evidence string) string {
	return fmt.Sprintf("cloud-init rewrites /etc/hosts on the nodes of %s (%s), and Karpenter's nodes cannot get Muster's boothook; "+
		"use an image without manage_etc_hosts in spec.image and in the EC2NodeClass, and plan again", group, evidence)
}
