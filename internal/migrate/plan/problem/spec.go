package problem

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// builder is a problem that is being derived.
type builder struct {
	*plan.Problem
	shell shell.Target // for the commands in blockers
}

// newBuilder returns the part of the problem that follows from the spec and the options. o, which may be nil, only affects the tool
// and the sysctl.
func newBuilder(c *cluster.Cluster, r kops.Release, o *cloud.Observation, a plan.Options) builder {
	a.Shell.Name = c.Name
	if a.Shell.KopsBinary == "" && r.Has(kops.Gossip) { // kops in PATH may refuse the cluster
		a.Shell.KopsBinary = shell.KopsOfVersion(r.String())
	}
	p := builder{shell: a.Shell, Problem: &plan.Problem{
		Cluster: c.Name, Cloud: c.Cloud, ResourceGroup: c.Place.ResourceGroup, From: c.DNSMode(r),
		To: cmp.Or(a.To, cluster.None), ToKops: a.ToKops, Upgrade: a.Upgrade, Endpoints: cmp.Or(a.Endpoints, plan.Balancer), NoTemporaryChanges: a.NoTemporaryChanges,
		CreateBalancer: a.CreateBalancer || c.API.LoadBalancer != nil || kops.On(c.Cloud).AlwaysLoadBalancer,
		OwnRoles:       c.WorkersUseOwnProfiles(),
		APIServers:     len(c.GroupsOf(cluster.RoleAPIServer)) > 0,
		Networking:     c.Networking, InternalBalancer: c.API.LoadBalancer != nil && c.API.LoadBalancer.Type == cluster.LoadBalancerInternal,
	}}
	p.PreviousKops = r.String()
	if minor, isKnown := c.KubernetesMinor(); isKnown {
		p.Kubernetes = fmt.Sprintf("1.%d", minor)
	}
	p.VPCPodNetwork = c.VPCPodNetwork
	if c.Size(cluster.RoleControlPlane) == 1 {
		minor, _ := c.KubernetesMinor() // an unknown version gets the longer estimate
		p.ControlPlaneAddons, p.ShortBackOff = a.ControlPlaneAddons, kops.LimitsControlPlaneBackOff(minor)
	}
	p.Karpenter = slices.ContainsFunc(c.Groups, func(g cluster.Group) bool { return g.Karpenter })
	p.ClientsUseNodes = c.Cloud == cluster.OpenStack && !c.GetsBalancer()
	p.chooseTool(a.Via, cloud.SignOfTerraform(c, o))
	if c.API.LoadBalancer == nil && p.From != cluster.None && p.Via != plan.Lab && p.Endpoints == plan.Balancer {
		p.BalancerType = c.NewBalancerType()
	}
	if c.WorkersHaveBoothook() && !p.CreateBalancer {
		p.Endpoints = plan.Addresses // the cluster already uses an address list
	}
	if a.Assumed {
		p.Assumed = r.String()
	}
	if p.Options().LeavesGossip(p.From) {
		p.Caveats = c.BalancerCaveats(p.From, p.CreateBalancer)
	}
	setsNone := p.To == cluster.None && !c.UsesNoneDNS() && p.Via != plan.Lab
	nodesHaveSysctl := r.Has(kops.SetsInotifyWatches) || o != nil && hasNodeOfReleaseWithSysctl(o)
	p.KeepsSysctl = setsNone && nodesHaveSysctl && !c.SetsInotifyWatches
	p.OtherSysctls = p.KeepsSysctl && c.HasSysctls
	p.Blocked = p.blockers(c, r)
	p.UpdateHazards = updateHazards(c, p.From)
	return p
}

// hasNodeOfReleaseWithSysctl reports whether a node still has [kops.KeptSysctl], as after an update by kOps 1.36 without a rolling update.
func hasNodeOfReleaseWithSysctl(o *cloud.Observation) bool {
	for _, g := range o.Groups {
		for _, i := range g.Living() {
			r, err := kops.ParseRelease(i.LaunchedWith(g))
			if err == nil && r.Has(kops.SetsInotifyWatches) {
				return true
			}
		}
	}

	return false
}

// FromSpec returns the problem of a cluster that is assumed to be as its spec says:
// for the lab, and for a first estimate.
func FromSpec(c *cluster.Cluster, r kops.Release, a plan.Options) plan.Problem {
	p := newBuilder(c, r, nil, a)
	lb := c.API.LoadBalancer
	s := plan.State{
		SpecDNSNone:             c.UsesNoneDNS(),
		NLBExists:               lb != nil && (c.Cloud != cluster.AWS || lb.Class == cluster.LoadBalancerNetwork) || lb == nil && c.UsesNoneDNS() && c.AddressesForWorkers(),
		ClassicLBExists:         c.HasClassicClass(),
		WorkersCanListInstances: p.From == cluster.Gossip, DNSControllerDeployed: !c.UsesNoneDNS(), ControlPlaneTemplateNoGossip: c.UsesNoneDNS(), GossipPortsOpen: !c.UsesNoneDNS(),
	}
	s.NLBServesAPI, s.NLBServesKopsController = s.NLBExists, s.NLBExists && p.From != cluster.Gossip
	s.ControlPlaneOldNodeup = p.RewritesRoles() && r.Has(kops.OldNodeup) && kopsManagesControlPlaneIAMRole(c)
	class := map[cluster.DNSMode]plan.Class{cluster.Hybrid: plan.Hybrid, cluster.None: plan.None}[p.From]
	if p.UpdatesAllRoles() {
		s.NLBServesKopsController, s.GossipPortsOpen = s.NLBExists, false
		s = p.withControlPlaneAddresses(c, s)
		if class == plan.Gossip && lb != nil && c.UseKopsControllerForNodeConfig(r) {
			class, s.WorkersCanListInstances = plan.Hybrid, false
		}
		if p.From == cluster.Gossip && !r.Has(kops.ControllerHealthz) {
			p.Blocked = append(p.Blocked, p.healthzBlockers()...)
		}
	}
	if s.SpecDNSNone && c.WorkersHaveBoothook() {
		class, s.SpecHasAgent, s.StableControlPlaneIPs, s.ControlPlaneServesAgent = plan.List, true, true, true
	}
	s.WorkerTemplates, s.RunningWorkers = plan.ClassSet(class), plan.ClassSet(class)
	s.ControlPlane = plan.ControlPlaneNodes{GossipKnown: uint8(min(c.Size(cluster.RoleControlPlane), plan.MaxControlPlaneNodes))}
	if s.SpecDNSNone {
		s.ControlPlane = plan.ControlPlaneNodes{NoGossipKnown: s.ControlPlane.GossipKnown}
	}
	for _, g := range c.Groups {
		if g.Role == cluster.RoleNode || g.Role == cluster.RoleControlPlane {
			p.Groups = append(p.Groups, plan.Group{Name: g.Name, Role: g.Role, Live: map[string]int{class.String(): g.Size()}})
		}
	}
	if p.Via == plan.Lab {
		s.StableControlPlaneIPs = true // the lab's nodes keep their addresses
	}
	p.Starts = []plan.Start{{State: s, Assumes: []string{"the cluster matches its spec"}}}
	p.observeHosts(c, nil, a)
	p.addStepBlockers(c, nil)
	p.SetLimit(c, a)
	p.SetSoak(a.Soak)
	p.setPatch(r, a)
	return *p.Problem
}

// updateHazards returns the risks of updating the unchanged spec with kOps 1.36 that the model's states do not show.
func updateHazards(c *cluster.Cluster, from cluster.DNSMode) (all []string) {
	for _, f := range c.Refusals(c.DNSMode(kops.MigrationRelease), kops.MigrationRelease) {
		if f.KopsAccepts {
			all = append(all, f.String())
		}
	}
	if why := c.CutOffByUpdate(from); why != "" {
		all = append(all, why)
	}
	return all
}
