package plan

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
)

// karpenterBlockers names the groups that Karpenter manages, unless the plan can migrate them: that takes a run which changes
// their EC2NodeClasses together with kOps's update, and nodes that need no boothook.
func (p *Problem) karpenterBlockers(c *cluster.Cluster) (all []string) {
	var why string
	switch {
	case p.From == p.To || p.Via == Lab:
		return nil
	case p.Via != Kops:
		why = "only a plan --via kops can migrate: its EC2NodeClasses have to change together with the state store"
	case p.Endpoints == Addresses:
		why = "needs --endpoints load-balancer: kOps does not put additionalUserData into its nodeup script"
	default:
		return nil
	}
	for _, g := range c.Groups {
		if g.Karpenter {
			all = append(all, fmt.Sprintf("Karpenter manages instance group %s, which %s; move its pods to another instance group, delete its NodePools "+
				"and the group (kops delete instancegroup %[1]s --name %[3]s --yes), and create them again after the migration", g.Name, why, p.Cluster))
		}
	}
	return all
}

// karpenterHostsBlocker is the blocker of a Karpenter group on whose nodes cloud-init rewrites /etc/hosts.
func karpenterHostsBlocker(group, evidence string) string {
	return fmt.Sprintf("cloud-init rewrites /etc/hosts on the nodes of %s (%s), and Karpenter's nodes cannot get Muster's boothook; "+
		"use an image without manage_etc_hosts in spec.image and in the EC2NodeClass, and plan again", group, evidence)
}
