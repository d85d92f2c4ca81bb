package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// WhyManual returns why muster reconcile cannot run plans for the problem on its cloud, and what to do instead. It
// returns "" if it can.
func (p Problem) WhyManual() string {
	on, why := kops.On(p.Cloud), ""
	switch {
	case p.ReadOnly:
		why = "Muster only reads a state store in Swift, and a run has to write a lock and a journal"
	case p.updatesAllRoles() && p.Endpoints == Addresses:
		why = "Muster cannot set up floating IPs on this cloud, or read which addresses a worker has"
	case p.Cloud == cluster.AWS && p.Via == Kops && p.Endpoints == Addresses && !p.ManagesFloatingIPs():
		why = "Muster sets up floating IPs only for a cluster without a load balancer (leave out --endpoints list to use the load balancer)"
	case p.Via == Terraform && !on.HasTemplates:
		why = "this cloud has no launch templates that Muster could check"
	}
	if why == "" {
		return ""
	}
	return fmt.Sprintf("muster reconcile cannot run this plan on %s: %s; run the steps yourself, in order: muster plan --explain STEP shows the commands, and muster describe cluster %s shows the result", p.Cloud, why, p.Cluster)
}

// cloudBlocker returns why the problem's cloud rules out a plan, or "".
func (p *Problem) cloudBlocker(c *cluster.Cluster) string {
	on := kops.On(p.Cloud)
	switch {
	case p.Via == Lab || p.To == cluster.Gossip:
	case p.Via == Terraform && on.TerraformResource == "":
		return fmt.Sprintf("kOps writes no Terraform for %s; leave out --via terraform", p.Cloud)
	case p.Via == Terraform && p.Cloud == cluster.Azure && p.From == cluster.Gossip && c.API.LoadBalancer != nil: // 1.36 would have made it hybrid
		return "kOps writes Terraform for azure only since 1.36, and an older one configured this cluster; leave out --via terraform (plan -f: or name the release with --kops-version)"
	case p.Via == Terraform && on.Applied == kops.MayLoseVolumes:
		return fmt.Sprintf("on %s Terraform may delete etcd's volumes when it replaces a machine, whereas kOps detaches them first; leave out --via terraform", p.Cloud)
	case p.Endpoints == Balancer && on.DirectConfigServer && !p.CreateBalancer && !c.UsesNoneDNS():
		return fmt.Sprintf("on %s the update to None closes the gossip ports at once, so workers have to be migrated first, which kOps does only if the spec has a load balancer; set %s, or plan with --create-balancer", p.Cloud, p.balancerField())
	}
	return ""
}

// healthzBlockers returns why there is no plan until a kops-controller of kOps 1.36 runs. Unlike AWS's, Azure's load
// balancer sends no new connection to a target that fails its check, even if all do ("Azure Load Balancer health
// probes").
func (p *Problem) healthzBlockers() []string {
	if p.Cloud != cluster.Azure || p.To == cluster.Gossip {
		return nil
	}
	return []string{fmt.Sprintf("on azure, kOps 1.36 makes the load balancer check kops-controller's /healthz, which older versions lack, so no new worker could join; "+
		"with kOps 1.36 and the DNS mode unchanged, run: kops update cluster --name %s --yes && kops rolling-update cluster --name %[1]s --instance-group-roles=control-plane --force --yes; then plan again", p.Cluster)}
}

// balancerField returns the spec setting that creates a load balancer that workers can use.
func (p *Problem) balancerField() string {
	if p.Cloud == cluster.AWS || p.Cloud == "" {
		return "spec.api.loadBalancer.class: Network"
	}
	if p.Cloud == cluster.OpenStack { // the first alone cuts off external clients (pkg/model/openstackmodel/firewall.go:289)
		return "spec.api.loadBalancer.type: Public and spec.cloudConfig.openstack.loadbalancer"
	}
	return "spec.api.loadBalancer.type: Public"
}

// updatesAllRoles reports whether each update renders the groups of every role.
func (p *Problem) updatesAllRoles() bool { return p.Via == Kops && kops.On(p.Cloud).UpdatesAllRoles }

// keepsVersions reports whether an update keeps the previous launch template versions.
func (p *Problem) keepsVersions() bool {
	on := kops.On(p.Cloud)
	return p.Via == Lab || !on.UpdatesAllRoles || on.KeepsOldTemplates
}

// specApplied is a precondition on clouds where kOps updates the cluster whenever it creates a machine.
var specApplied = condition{"kOps has applied the current spec", func(_ *Problem, s State) bool {
	return !s.SpecEditedByOthers && s.ControlPlaneTemplateNoGossip == s.SpecDNSNone && s.WorkerTemplates.Len() == 1 && s.WorkerTemplates.hasAny(None, List) == s.SpecDNSNone
}}

// noGossipWorkersAtNone applies even if the cluster is already broken: the update to None removes what gossip needs
// from all workers at once.
var noGossipWorkersAtNone = condition{"no worker needs gossip when None is applied", func(_ *Problem, s State) bool {
	return !s.SpecDNSNone || s.ControlPlaneTemplateNoGossip || !s.hasGossipWorkers()
}}

// assumeOutdatedNeedGossip is the first phase of an update on OpenStack, which hides user data. An outdated worker may
// be hybrid already, but no observation after the update can tell, so it cannot count as a canary.
var assumeOutdatedNeedGossip = newPhase("the running workers are outdated, and Muster assumes that they need gossip", func(_ *Problem, s *State) {
	if s.WorkerTemplates == ClassSet(Gossip) && s.RunningWorkers.Has(Gossip) {
		s.RunningWorkers &^= ClassSet(Hybrid)
	}
})

// withAllRoleUpdates adapts the steps to clouds where an update cannot be limited to one role.
func (p *Problem) withAllRoleUpdates(steps []Step) []Step {
	deleteInstance := "kops delete instance NODE --name " + p.Cluster + " --surge=false --yes"
	for i := range steps {
		switch t := &steps[i]; {
		case t.ID.CreatesLoadBalancer():
			t.phases = append(t.phases, p.addKopsControllerListenerStep().phases...)
		case t.ID.Updates() != "":
			t.updateFlags = []string{"--yes"}
			t.Title, t.Why = "update the configuration of all instance groups", "on this cloud, kOps cannot update only the workers or the control plane; no node is replaced"
			t.preconditions = append(p.updateWorkerTemplatesStep().preconditions, noGossipWorkersAtNone)
			t.phases = append(p.updateControlPlaneTemplatesStep().phases, renderWorkerTemplates((*Problem).renderedClass))
			if p.Cloud == cluster.OpenStack {
				t.phases = slices.Insert(t.phases, 0, assumeOutdatedNeedGossip)
			}
		case t.ID.Restores() != "":
			t.updateFlags = []string{"--allow-kops-downgrade", "--yes"}
			t.Title = "restore the configuration of all instance groups with your previous kOps"
			t.phases = slices.Concat(p.restoreControlPlaneTemplatesStep().phases, p.restoreWorkerTemplatesStep().phases)
		case t.ID.Replaces() != "":
			t.how = []string{"for each outdated NODE, once the previous replacement is Ready: " + deleteInstance}
			if t.ID.IsCanary() {
				t.how = []string{p.canaryHint(), deleteInstance}
			}
			if kops.On(p.Cloud).UpdatesAfterDelete {
				t.preconditions = append(t.preconditions, specApplied)
			}
		}
	}
	return steps
}

// roleOf returns a group's role. It falls back to the spec, since not every cloud records roles.
func roleOf(c *cluster.Cluster, g cloud.Group) cluster.Role {
	if g.Role != "" {
		return g.Role
	}
	for _, s := range c.Groups {
		if s.Name == g.Name {
			return s.Role
		}
	}
	return ""
}

func findUnreadableInstancesOrGroupsGap(o *cloud.Observation) (cloud.Gap, bool) {
	return lists.Find(o.Gaps, func(g cloud.Gap) bool {
		return g.What == cloud.GapInstances || g.What == cloud.GapGroups || g.What == cloud.GapScalingGroups
	})
}
