package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/roll/limit"
)

// Options are what a plan is made for. The zero value of a field is its default.
type Options struct {
	To                 cluster.DNSMode // default: None
	Via                Executor        // default: Kops
	Endpoints          Endpoints       // default: Balancer
	NoTemporaryChanges bool
	CreateBalancer     bool // implied where the spec has a load balancer
	// MaxAway limits the workers that are away at once in all groups together. Default: the spec's rollingUpdate.
	MaxAway limit.Amount
	// Assumed: nothing says which release configured the cluster, so that it is [kops.AssumedRelease].
	Assumed bool
	// Nodes holds what a running node shows of cloud-init, by instance group.
	Nodes map[string]cloudinit.Evidence

	planned       bool     // a plan has chosen the groups that get the boothook
	preserveHosts []string // those groups
}

// Stored is what the state store holds apart from the spec.
type Stored struct {
	// Rendered holds, by group, whether the node configuration that kOps last wrote
	// is for DNS type None. A missing group is not known.
	Rendered map[string]bool
	// Served holds, by group, whether that configuration is one that kops-controller serves.
	Served map[string]bool
	// Controller says whether the dns-controller add-on has any content; empty is
	// unknown.
	Controller cloud.Answer
	// CiliumEtcd says that workers' Cilium needs the etcd on the control plane, which they reach by the load balancer, too.
	CiliumEtcd bool
}

// LeavesGossip reports whether the options ask for a migration of a real cluster that gossips. The audit checks the versions of
// such a cluster, and knows its upgrade path.
func (a Options) LeavesGossip(from cluster.DNSMode) bool {
	return (from == cluster.Gossip || from == cluster.Hybrid) && a.To != cluster.Gossip && a.Via != Lab
}

// baseProblem returns the part of the problem that follows from spec and options alone.
func (a Options) baseProblem(c *cluster.Cluster, r kops.Release) Problem {
	p := Problem{
		Cluster: c.Name, Cloud: c.Cloud, ResourceGroup: c.Place.ResourceGroup, From: c.DNSMode(r),
		To: a.To, Via: a.Via, Endpoints: a.Endpoints, NoTemporaryChanges: a.NoTemporaryChanges,
		CreateBalancer: a.CreateBalancer || c.API.LoadBalancer != nil || kops.On(c.Cloud).AlwaysLoadBalancer,
		OwnRoles:       c.WorkersUseOwnProfiles(),
		APIServers:     len(c.GroupsOf(cluster.RoleAPIServer)) > 0,
	}
	if p.To == "" {
		p.To = cluster.None
	}
	if p.Via == "" {
		p.Via = Kops
	}
	if p.Endpoints == "" {
		p.Endpoints = Balancer
	}
	if c.WorkersHaveBoothook() && !p.CreateBalancer {
		p.Endpoints = Addresses // the cluster already uses an address list
	}
	if a.Assumed {
		p.Assumed = r.String()
	}
	p.Blocked = p.blockers(c, r)
	p.hazards = updateHazards(c, p.From)
	return p
}

// blockers returns why no order of steps can work: parts of the spec that kOps 1.36 refuses, or a release r that cannot
// have produced the cluster.
func (p *Problem) blockers(c *cluster.Cluster, r kops.Release) (all []string) {
	gossips := func(t cluster.DNSMode) bool { return t == cluster.Gossip || t == cluster.Hybrid }
	switch {
	case r.Has(kops.Gossip):
	case gossips(p.From):
		return []string{fmt.Sprintf("%s uses gossip, and kOps %s refuses gossip clusters; plan for the kOps version that configured its nodes (plan -f: --kops-version %s), and return to kOps %[3]s if a newer version has updated the cluster", c.Name, r, kops.MigrationRelease)}
	case gossips(p.To):
		return []string{fmt.Sprintf("kOps %s refuses gossip and hybrid clusters; you need kOps %s to change the DNS mode to %s", r, kops.MigrationRelease, p.To)}
	}
	if p.From == cluster.Public || p.From == cluster.Private {
		return []string{fmt.Sprintf("the cluster uses a %s DNS zone, not gossip, and Muster does not migrate such clusters", p.From)}
	}
	all = p.karpenterBlockers(c)
	if why := p.cloudBlocker(c); why != "" {
		all = append(all, why)
	}
	oldest := kops.OldestKubernetes(kops.MigrationRelease)
	if minor, ok := c.KubernetesMinor(); ok && minor < oldest && p.From != p.To && p.Via != Lab && !p.Options().LeavesGossip(p.From) {
		all = append(all, fmt.Sprintf("kOps %s needs at least Kubernetes 1.%d; muster audit cluster --ready-for %[1]s prints the upgrade path", kops.MigrationRelease, oldest))
	}
	for _, f := range c.Refusals(p.To, kops.MigrationRelease) {
		switch f.Code {
		case cluster.CodeNoLoadBalancer, cluster.CodeLoadBalancerClass, cluster.CodeBecomesHybrid, cluster.CodeWorkersStripped:
			continue // the search decides these more precisely
		}
		all = append(all, f.String())
	}
	return all
}

// FromSpec returns the problem of a cluster that is assumed to be as its spec says:
// for the lab, and for a first estimate.
func FromSpec(c *cluster.Cluster, r kops.Release, a Options) Problem {
	p := a.baseProblem(c, r)
	lb := c.API.LoadBalancer
	s := State{
		SpecDNSNone:             c.UsesNoneDNS(),
		NLBExists:               lb != nil && (c.Cloud != cluster.AWS || lb.Class == cluster.LoadBalancerNetwork) || lb == nil && c.UsesNoneDNS() && c.AddressesForWorkers(),
		ClassicLBExists:         lb != nil && c.Cloud == cluster.AWS && lb.Class != cluster.LoadBalancerNetwork,
		WorkersCanListInstances: p.From == cluster.Gossip, DNSControllerDeployed: !c.UsesNoneDNS(), ControlPlaneTemplateNoGossip: c.UsesNoneDNS(), GossipPortsOpen: !c.UsesNoneDNS(),
	}
	s.NLBServesAPI, s.NLBServesKopsController = s.NLBExists, s.NLBExists && p.From != cluster.Gossip
	s.ControlPlaneOldNodeup = p.rewritesRoles() && r.Has(kops.OldNodeup) && kopsManagesControlPlaneRole(c)
	class := map[cluster.DNSMode]Class{cluster.Hybrid: Hybrid, cluster.None: None}[p.From]
	if p.updatesAllRoles() {
		s.NLBServesKopsController, s.GossipPortsOpen = s.NLBExists, false
		s = p.withControlPlaneAddresses(c, s)
		if class == Gossip && lb != nil && c.UseKopsControllerForNodeConfig(r) {
			class, s.WorkersCanListInstances = Hybrid, false
		}
		if p.From == cluster.Gossip && !r.Has(kops.ControllerHealthz) {
			p.Blocked = append(p.Blocked, p.healthzBlockers()...)
		}
	}
	if s.SpecDNSNone && c.WorkersHaveBoothook() {
		class, s.SpecHasAgent, s.StableControlPlaneIPs, s.ControlPlaneServesAgent = List, true, true, true
	}
	s.WorkerTemplates, s.RunningWorkers = ClassSet(class), ClassSet(class)
	s.ControlPlane = ControlPlaneNodes{GossipKnown: uint8(min(c.Size(cluster.RoleControlPlane), maxControlPlaneNodes))}
	if s.SpecDNSNone {
		s.ControlPlane = ControlPlaneNodes{NoGossipKnown: s.ControlPlane.GossipKnown}
	}
	for _, g := range c.Groups {
		if g.Role == cluster.RoleNode || g.Role == cluster.RoleControlPlane {
			p.Groups = append(p.Groups, Group{Name: g.Name, Role: g.Role, Live: map[string]int{class.String(): g.Size()}})
		}
	}
	if p.Via == Lab {
		s.StableControlPlaneIPs = true // the lab's nodes keep their addresses
	}
	p.Starts = []Start{{State: s, Assumes: []string{"the cluster matches its spec"}}}
	p.observeHosts(c, nil, a)
	p.addStepBlockers(c, nil)
	p.setLimit(c, a.MaxAway)
	return p
}

// observer derives starts from an observation.
type observer struct {
	p      *Problem
	spec   *cluster.Cluster
	o      *cloud.Observation
	stored Stored
	state  State
	forks  []fork
}

// fork is a fact that was not observed: exactly one of its branches is true.
type fork struct{ branches []branch }

type branch struct {
	assumes string
	apply   func(s *State)
}

// FromObservation returns the problem of a cluster as it was observed. What could
// not be observed becomes several starts.
func FromObservation(c *cluster.Cluster, r kops.Release, stored Stored, o *cloud.Observation, a Options) (Problem, error) {
	p := a.baseProblem(c, r)
	w := &observer{p: &p, spec: c, o: o, stored: stored}
	w.state.SpecDNSNone = c.UsesNoneDNS()
	if gap, ok := findUnreadableInstancesOrGroupsGap(o); ok {
		return p, fmt.Errorf("plan %s: cannot list all nodes: %s", p.Cluster, gap)
	}
	for _, g := range o.Groups {
		switch g.Role = roleOf(c, g); g.Role {
		case cluster.RoleNode:
			w.recordWorkerGroupBootConfigs(g)
		case cluster.RoleControlPlane:
			w.recordControlPlaneGossipUse(g)
		case "":
			return p, fmt.Errorf("plan %s: instance group %s (%s) has no role in the cloud or in the spec; see muster describe cluster %[1]s", p.Cluster, g.Name, humanize.Count(len(g.Instances), "machine"))
		}
	}
	w.observeBalancers(c)
	w.observeWorkerPermissions()
	w.observeControlPlanePermissions()
	w.observeDNSController()
	w.observeAddressList(c)
	w.state.GossipPortsOpen = !w.state.SpecDNSNone || o.Network.Allows(cloud.PartyWorkers, cloud.PartyControlPlane, "tcp", kops.ProtokubeWeavePort) != cloud.No
	if w.state.SpecDNSNone && !w.state.OldTemplateVersionsExist && w.state.ControlPlane.withGossip() == 0 && (w.state.RunningWorkers == ClassSet(None) || w.state.RunningWorkers == ClassSet(List)) {
		w.state.GossipPortsOpen = false // kOps's own rules keep them open for good; the migration is complete
	}
	if p.updatesAllRoles() {
		w.state.GossipPortsOpen = false // where kOps has rules for them, its update takes them away
	}
	w.state = p.withControlPlaneAddresses(c, w.state)
	p.Blocked = append(p.Blocked, w.machineBlockers()...)
	p.Starts = w.starts()
	p.observeHosts(c, o, a)
	p.addStepBlockers(c, o)
	p.setLimit(c, a.MaxAway)
	if n := len(p.Starts); n > maxStarts {
		return p, fmt.Errorf("plan %s: too much is unknown about the cluster (%d possible states, and the limit is %d): %s", p.Cluster, n, maxStarts, w.describeUnreadableResources())
	}
	if w.state.ControlPlane.total() == 0 {
		return p, fmt.Errorf("plan %s: no control-plane node was found; see muster describe cluster %s", p.Cluster, p.Cluster)
	}
	return p, nil
}

// maxStarts bounds the number of states in which a cluster may be.
const maxStarts = 64

// addFork records alternatives for something that could not be observed. Each leads to start states of its own.
func (w *observer) addFork(branches ...branch) { w.forks = append(w.forks, fork{branches}) }

// classOf returns the class of a worker with this boot configuration. rendered says
// whether kOps rendered it for None.
func classOf(b *cloud.BootConfig, rendered bool) (c Class, known bool) {
	switch bootconfig.Path(b) {
	case cloud.BootGossip:
		return Gossip, true
	case cloud.BootName:
		return Unresolved, true
	case cloud.BootAddresses:
		if b.Listed {
			return List, true
		}
		if rendered {
			return None, true
		}
		return Hybrid, true
	}
	return 0, false
}

// bootsLikeTemplate reports whether an instance has the boot configuration of its group's launch template. Other
// differences, such as the image, do not change how it finds the API.
func bootsLikeTemplate(i cloud.Instance, t cloud.Template) bool {
	if i.Generation == cloud.GenerationNew {
		return true
	}
	a, b := i.Boot, t.Boot
	return a != nil && b != nil && a.ConfigHash != "" && a.ConfigHash == b.ConfigHash &&
		bootconfig.Path(a) == bootconfig.Path(b) && slices.Equal(a.Servers, b.Servers) && slices.Equal(a.APIServerIPs, b.APIServerIPs)
}

func (w *observer) recordWorkerGroupBootConfigs(g cloud.Group) {
	none, known := w.stored.Rendered[g.Name]
	addressed := Hybrid
	if none {
		addressed = None
	}
	template, readable := classOf(g.Template.Boot, none)
	if !readable {
		template, readable = w.storedClass(g.Name)
	}
	switch {
	case !readable:
		set := func(c Class) branch {
			return branch{fmt.Sprintf("the launch template of %s has %s", g.Name, ClassSet(c).describe()), func(s *State) { s.WorkerTemplates |= ClassSet(c) }}
		}
		w.addFork(set(Gossip), set(Unresolved), set(addressed))
	case template == Hybrid && w.state.SpecDNSNone && !known:
		w.addFork(branch{"kOps has not applied None to " + g.Name, func(s *State) { s.WorkerTemplates |= ClassSet(Hybrid) }},
			branch{"kOps has applied None to " + g.Name, func(s *State) {
				s.WorkerTemplates |= ClassSet(None)
				s.RunningWorkers = s.RunningWorkers&^ClassSet(Hybrid) | ClassSet(None)
			}})
	default:
		w.state.WorkerTemplates |= ClassSet(template)
	}
	w.state.OldTemplateVersionsExist = w.state.OldTemplateVersionsExist || g.Template.Older > 0
	group := Group{Name: g.Name, Role: g.Role, Live: map[string]int{}}
	for _, i := range g.Living() {
		c, known := classOf(i.Boot, false) // an older generation was rendered before None
		switch {
		case bootsLikeTemplate(i, g.Template) && readable:
			c, known = template, true
		case i.Generation != cloud.GenerationNew && i.Boot == nil:
			c, known = Hybrid, alwaysLaunchedWithAddresses(w.spec)
		}
		if !known {
			// It may be of either class; assuming both is the worst case.
			if !w.p.updatesAllRoles() || i.Generation != cloud.GenerationOld || template != addressed { // an outdated one is no canary
				w.state.RunningWorkers |= ClassSet(addressed)
			}
			c = Gossip
		}
		w.state.RunningWorkers |= ClassSet(c)
		group.Live[c.String()]++
	}
	w.observeWarmPool(g, template, readable, addressed)
	w.p.Groups = append(w.p.Groups, group)
}

// observeWarmPool records the classes of a warm pool's instances. They are not counted as nodes, but the group's next
// node is one of them, and boots with the configuration that it was launched with.
func (w *observer) observeWarmPool(g cloud.Group, template Class, readable bool, addressed Class) {
	for _, i := range g.Warm() {
		c, known := classOf(i.Boot, false)
		switch {
		case readable && bootsLikeTemplate(i, g.Template):
			w.state.RunningWorkers |= ClassSet(template)
		case known:
			w.state.RunningWorkers |= ClassSet(c)
		default:
			w.state.RunningWorkers |= ClassSet(Gossip, addressed)
		}
	}
}

func (w *observer) recordControlPlaneGossipUse(g cloud.Group) {
	quiet, known := w.stored.Rendered[g.Name]
	if !known && w.state.SpecDNSNone {
		w.addFork(branch{"the control plane's launch templates still use gossip", func(s *State) { s.ControlPlaneTemplateNoGossip = false }},
			branch{controlPlaneTemplatesWithoutGossip.text, func(s *State) { s.ControlPlaneTemplateNoGossip = true }})
	}
	w.state.ControlPlaneTemplateNoGossip = w.state.ControlPlaneTemplateNoGossip || quiet
	w.state.OldTemplateVersionsExist = w.state.OldTemplateVersionsExist || g.Template.Older > 0
	group := Group{Name: g.Name, Role: g.Role, Live: map[string]int{}}
	for _, i := range g.Living() {
		c := Gossip
		switch {
		case quiet && bootsLikeTemplate(i, g.Template):
			c = None
			w.state.ControlPlane.NoGossipKnown++
		default:
			w.state.ControlPlane.GossipKnown++
		}
		if w.state.SpecDNSNone && (i.Generation == cloud.GenerationUnknown || !known) {
			w.addFork(branch{i.ID + " uses gossip", func(*State) {}}, branch{i.ID + " does not use gossip", func(s *State) {
				if c == Gossip {
					s.ControlPlane.GossipKnown--
					s.ControlPlane.NoGossipKnown++
				}
			}})
		}
		group.Live[c.String()]++
	}
	w.p.Groups = append(w.p.Groups, group)
}

func (w *observer) observeDNSController() {
	switch w.stored.Controller {
	case cloud.Yes:
		w.state.DNSControllerDeployed = true
	case cloud.No:
	default:
		w.addFork(branch{"dns-controller is deployed", func(s *State) { s.DNSControllerDeployed = true }},
			branch{"dns-controller is not deployed", func(s *State) { s.DNSControllerDeployed = false }})
	}
}

// starts returns the Cartesian product of the forks. It stops early once that exceeds maxStarts.
func (w *observer) starts() []Start {
	all := []Start{{State: w.state}}
	for _, f := range w.forks {
		var next []Start
		for _, s := range all {
			for _, b := range f.branches {
				t := Start{State: s.State, Assumes: append(slices.Clone(s.Assumes), b.assumes)}
				b.apply(&t.State)
				if !slices.ContainsFunc(next, func(have Start) bool { return have.State == t.State }) {
					next = append(next, t)
				}
			}
		}
		if all = next; len(all) > maxStarts {
			break
		}
	}
	for i := range all {
		all[i].State = all[i].State.withRecordsUpdated()
	}
	return all
}

func (w *observer) describeUnreadableResources() string {
	var names []string
	for _, g := range w.o.Gaps {
		names = append(names, g.String())
	}
	return strings.Join(names, "; ")
}
