package problem

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// blockers returns why no order of steps can work: parts of the spec that kOps refuses, or a release r that cannot
// have produced the cluster.
func (p builder) blockers(c *cluster.Cluster, r kops.Release) (all []string) {
	gossips := func(t cluster.DNSMode) bool { return t == cluster.Gossip || t == cluster.Hybrid }
	switch {
	case r.Has(kops.Gossip), r == p.Release():
	case gossips(p.From):
		return []string{fmt.Sprintf("%s uses gossip, and kOps %s refuses gossip clusters; "+
			"plan for the kOps version that configured its nodes (plan -f: --kops-version %s), and return to kOps %[3]s if a newer version has updated the cluster",
			c.Name, r, kops.MigrationRelease)}
	case gossips(p.To):
		return []string{fmt.Sprintf("kOps %s refuses gossip and hybrid clusters; you need kOps %s to change the DNS mode to %s", r, kops.MigrationRelease, p.To)}
	}
	if p.From == cluster.Public || p.From == cluster.Private {
		return []string{fmt.Sprintf("the cluster uses a %s DNS zone, not gossip, and Muster does not migrate such clusters", p.From)}
	}
	if all = p.directBlockers(c); len(all) > 0 {
		return all
	}
	all = p.karpenterBlockers(c)
	if why := p.cloudBlocker(c); why != "" {
		all = append(all, why)
	}
	oldest := kops.OldestKubernetes(kops.MigrationRelease)
	if minor, ok := c.KubernetesMinor(); ok && minor < oldest && p.From != p.To && p.Via != plan.Lab && !p.Options().LeavesGossip(p.From) {
		all = append(all, fmt.Sprintf("kOps %s needs at least Kubernetes 1.%d; %s prints the upgrade path", kops.MigrationRelease, oldest,
			p.shell.Muster("audit cluster").Add("--ready-for %s", kops.MigrationRelease)))
	}
	for _, f := range c.Refusals(p.To, p.Release()) {
		switch f.Code {
		case cluster.CodeNoLoadBalancer, cluster.CodeLoadBalancerClass, cluster.CodeBecomesHybrid, cluster.CodeWorkersStripped:
			continue // the search decides these more precisely
		}
		all = append(all, f.String())
	}
	return all
}

// cloudBlocker returns why the problem's cloud rules out a plan, or "".
func (p builder) cloudBlocker(c *cluster.Cluster) string {
	on := kops.On(p.Cloud)
	switch {
	case p.Via == plan.Lab || p.To == cluster.Gossip:
	case p.Via == plan.Terraform && on.TerraformResource == "":
		return fmt.Sprintf("kOps writes no Terraform for %s; plan with --via kops", p.Cloud)
	case p.Via == plan.Terraform && p.Cloud == cluster.Azure && p.From == cluster.Gossip && c.API.LoadBalancer != nil: // 1.36 would have made it hybrid
		return "kOps writes Terraform for azure only since 1.36, and an older one configured this cluster; plan with --via kops (plan -f: or name the release with --kops-version)"
	case p.Via == plan.Terraform && on.Applied == kops.MayLoseVolumes:
		return fmt.Sprintf("on %s Terraform may delete etcd's volumes when it replaces a machine, whereas kOps detaches them first; plan with --via kops", p.Cloud)
	case p.Endpoints == plan.Balancer && on.DirectConfigServer && !p.CreateBalancer && !c.UsesNoneDNS():
		return fmt.Sprintf("on %s the update to None closes the gossip ports at once, so workers have to be migrated first, "+
			"which kOps does only if the spec has a load balancer; set %s, or plan with --create-balancer", p.Cloud, p.BalancerField())
	}
	return ""
}

// healthzBlockers returns why there is no plan until a kops-controller of kOps 1.36 runs. Unlike AWS's, Azure's load
// balancer sends no new connection to a target that fails its check, even if all do ("Azure Load Balancer health
// probes").
func (p builder) healthzBlockers() []string {
	if p.Cloud != cluster.Azure || p.To == cluster.Gossip {
		return nil
	}
	t := p.shell.WithKops(shell.KopsOfVersion(kops.MigrationRelease.String()))
	fix := shell.Chain(t.KopsUpdate().Add("--yes"), t.Kops("rolling-update cluster").Add("--instance-group-roles=control-plane --force --yes"))
	return []string{fmt.Sprintf("on azure, kOps 1.36 makes the load balancer check kops-controller's /healthz, which older versions lack, so no new worker could join; "+
		"with kOps 1.36 and the DNS mode unchanged, run: %s; then plan again", fix)}
}

// karpenterBlockers names the groups that Karpenter manages, unless the plan can migrate them: that takes a run which changes
// their EC2NodeClasses together with kOps's update, and nodes that need no boothook.
func (p builder) karpenterBlockers(c *cluster.Cluster) (all []string) {
	var why string
	switch {
	case p.From == p.To || p.Via == plan.Lab:
		return nil
	case p.Via != plan.Kops:
		why = "only a plan --via kops can migrate: its EC2NodeClasses have to change together with the state store"
	case p.Endpoints == plan.Addresses:
		why = "needs --endpoints load-balancer: kOps does not put additionalUserData into its nodeup script"
	default:
		return nil
	}
	for _, g := range c.Groups {
		if g.Karpenter {
			all = append(all, fmt.Sprintf("Karpenter manages instance group %s, which %s; move its pods to another instance group, delete its NodePools "+
				"and the group: %s. Create them again after the migration", g.Name, why, p.shell.Kops("delete instancegroup %s", g.Name).Add("--yes")))
		}
	}
	return all
}
