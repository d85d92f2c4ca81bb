package problem

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// FloatingIPBlockers returns why the control plane cannot have floating IPs, or its workers a list of them. o is nil for a problem that
// is made from a spec alone.
func FloatingIPBlockers(c *cluster.Cluster, o *cloud.Observation, t shell.Target) (all []string) {
	if c.VPCPodNetwork != "" {
		all = append(all, c.VPCPodNetwork+" would give a control-plane node's floating IP to a pod")
	}
	if c.NonMasqueradeCIDR.Addr().Is6() {
		all = append(all, "the cluster uses IPv6, and floating IPs on AWS are IPv4 only")
	}
	taken := map[string]bool{}
	for _, g := range c.GroupsOf(cluster.RoleControlPlane) {
		if g.MaxSize > 1 || len(g.Subnets) != 1 || taken[g.Subnets[0]] {
			all = append(all, fmt.Sprintf("a control-plane node finds its floating IP by its subnet, so %s needs one node and one subnet of its own", g.Name))
		} else {
			taken[g.Subnets[0]] = true
		}
		if g.Profile != "" {
			all = append(all, fmt.Sprintf("%s has its own iam.profile, and Muster does not add permissions to your own IAM roles", g.Name))
		}
	}
	for _, g := range c.GroupsOf(cluster.RoleNode) {
		if cloudinit.IsFlatcar(g.Image) {
			all = append(all, fmt.Sprintf("the image of %s is Flatcar, which does not boot with the boothook that writes the list", g.Name))
		}
	}
	if o != nil {
		all = append(all, untaggedInterfaces(o, t)...)
	}
	return all
}

// untaggedInterfaces names the control-plane instances that would be denied their floating IP: the IAM policy requires the
// cluster's tags on the network interface.
func untaggedInterfaces(o *cloud.Observation, t shell.Target) (all []string) {
	for _, g := range o.Groups {
		if g.Role != cluster.RoleControlPlane {
			continue
		}
		for _, i := range g.Living() {
			if version := i.LaunchedWith(g); !kops.TagsInterfaces(version) {
				all = append(all, fmt.Sprintf("kOps %s launched %s of %s without tags on its network interface, so it would be denied its floating IP; "+
					"update the cluster with kOps 1.34.2 or a later 1.34 or 1.35, and run: %s",
					version, i.ID, g.Name, t.Kops("rolling-update cluster").Add("--instance-group %s --yes", g.Name)))
			}
		}
	}
	return all
}

// FloatingIPAdvice is shown after the reasons from [FloatingIPBlockers].
const FloatingIPAdvice = "plan with --create-balancer instead of --endpoints list"

// addStepBlockers adds the blockers that a step of the plan would otherwise be the first to report.
func (p builder) addStepBlockers(c *cluster.Cluster, o *cloud.Observation) {
	if c.Cloud == cluster.GCE && c.StartupScript && len(p.PreserveHosts) > 0 {
		p.Blocked = append(p.Blocked, fmt.Sprintf("%s needs a boothook to keep its hosts file, and with spec.cloudConfig.gceUseStartupScript nodes do not boot "+
			"once they have one; unset that field, or use an image without manage_etc_hosts", p.PreserveHosts[0]))
	}
	if p.Cloud != cluster.AWS || p.Via != plan.Kops || p.To == cluster.Gossip || c.WorkersHaveBoothook() {
		return
	}
	p.FloatingIPBlockers = FloatingIPBlockers(c, o, p.shell)
	if p.ManagesFloatingIPs() && len(p.FloatingIPBlockers) > 0 {
		p.Blocked = append(append(p.Blocked, p.FloatingIPBlockers...), FloatingIPAdvice)
	}
}
