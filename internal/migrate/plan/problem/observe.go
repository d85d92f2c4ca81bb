package problem

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// observer derives starts from an observation.
type observer struct {
	p      builder
	spec   *cluster.Cluster
	o      *cloud.Observation
	stored plan.Stored
	state  plan.State
	forks  []fork
}

// fork is a fact that was not observed: exactly one of its branches is true.
type fork struct{ branches []branch }

type branch struct {
	assumes string
	apply   func(s *plan.State)
}

// FromObservation returns the problem of a cluster as it was observed. What could
// not be observed becomes several starts.
func FromObservation(c *cluster.Cluster, r kops.Release, stored plan.Stored, o *cloud.Observation, a plan.Options) (plan.Problem, error) {
	a.Upgrade = IsUpgrade(c, r, stored, o, a)
	p := newBuilder(c, r, o, a)
	w := &observer{p: p, spec: c, o: o, stored: stored}
	w.state.SpecDNSNone = c.UsesNoneDNS()
	if gap, ok := lists.Find(o.Gaps, hidesNodes); ok {
		return *p.Problem, fmt.Errorf("plan %s: cannot list all nodes: %s", p.Cluster, gap)
	}
	for _, g := range o.Groups {
		switch g.Role = roleOf(c, g); {
		case p.Upgrade && hasNodesToReplace(g.Role):
			w.recordReleases(g, r)
		case g.Role == cluster.RoleNode:
			w.recordWorkerGroupBootConfigs(g)
		case g.Role == cluster.RoleControlPlane:
			w.recordControlPlaneGossipUse(g)
		case g.Role == "":
			return *p.Problem, fmt.Errorf("plan %s: instance group %s (%s) has no role in the cloud or in the spec; see %s",
				p.Cluster, g.Name, humanize.Count(len(g.Instances), "machine"), p.shell.Muster("describe cluster"))
		}
	}
	w.observeBalancers(c)
	if !p.Upgrade {
		w.observeWorkerPermissions()
		w.observeControlPlanePermissions()
		w.recordWhetherDNSControllerIsDeployed()
	}
	w.observeAddressList(c)
	w.state.GossipPortsOpen = !w.state.SpecDNSNone || o.Network.Allows(cloud.PartyWorkers, cloud.PartyControlPlane, "tcp", kops.ProtokubeWeavePort) != cloud.No
	workersMigrated := w.state.RunningWorkers == plan.ClassSet(plan.None) || w.state.RunningWorkers == plan.ClassSet(plan.List)
	if w.state.SpecDNSNone && !w.state.OldTemplateVersionsExist && w.state.ControlPlane.WithGossip() == 0 && workersMigrated {
		w.state.GossipPortsOpen = false // kOps's own rules keep them open for good; the migration is complete
	}
	if p.UpdatesAllRoles() {
		w.state.GossipPortsOpen = false // where kOps has rules for them, its update takes them away
	}
	w.state = p.withControlPlaneAddresses(c, w.state)
	p.Blocked = append(p.Blocked, w.machineBlockers()...)
	p.Starts = w.starts()
	if !a.Planned && !p.Upgrade {
		p.blockChangeOfRelease(r)
	}
	p.observeHosts(c, o, a)
	p.addStepBlockers(c, o)
	p.SetLimit(c, a)
	p.SetSoak(a.Soak)
	p.TrafficWaits = countTrafficWaits(o.Groups, a)
	p.setPatch(r, a)
	if n := len(p.Starts); n > plan.MaxStarts {
		return *p.Problem, fmt.Errorf("plan %s: too much is unknown about the cluster (%d possible states, and the limit is %d): %s", p.Cluster, n, plan.MaxStarts, w.describeUnreadableResources())
	}
	if w.state.ControlPlane.Total() == 0 {
		return *p.Problem, fmt.Errorf("plan %s: no control-plane node was found; see %s", p.Cluster, p.shell.Muster("describe cluster"))
	}
	return *p.Problem, nil
}

// addFork records alternatives for something that could not be observed. Each leads to start states of its own.
func (w *observer) addFork(branches ...branch) { w.forks = append(w.forks, fork{branches}) }

// classOf returns how a worker with this boot configuration finds the API. rendered says
// whether kOps rendered it for None.
func classOf(b *cloud.BootConfig, rendered bool) (c plan.Class, known bool) {
	switch bootconfig.Path(b) {
	case cloud.BootGossip:
		return plan.Gossip, true
	case cloud.BootName:
		return plan.Unresolved, true
	case cloud.BootAddresses:
		if b.Listed {
			return plan.List, true
		}
		if rendered {
			return plan.None, true
		}
		return plan.Hybrid, true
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
	addressed := plan.Hybrid
	if none {
		addressed = plan.None
	}
	template, readable := classOf(g.Template.Boot, none)
	if !readable {
		template, readable = w.storedClass(g.Name)
	}
	switch {
	case !readable:
		set := func(c plan.Class) branch {
			return branch{fmt.Sprintf("the launch template of %s has %s", g.Name, plan.ClassSet(c).Describe()), func(s *plan.State) { s.WorkerTemplates |= plan.ClassSet(c) }}
		}
		w.addFork(set(plan.Gossip), set(plan.Unresolved), set(addressed))
	case template == plan.Hybrid && w.state.SpecDNSNone && !known:
		w.addFork(branch{"kOps has not applied None to " + g.Name, func(s *plan.State) { s.WorkerTemplates |= plan.ClassSet(plan.Hybrid) }},
			branch{"kOps has applied None to " + g.Name, func(s *plan.State) {
				s.WorkerTemplates |= plan.ClassSet(plan.None)
				s.RunningWorkers = s.RunningWorkers&^plan.ClassSet(plan.Hybrid) | plan.ClassSet(plan.None)
			}})
	default:
		w.state.WorkerTemplates |= plan.ClassSet(template)
	}
	w.observeOldTemplates(g)
	group := plan.Group{Name: g.Name, Role: g.Role, Live: map[string]int{}}
	for _, i := range g.Living() {
		c, known := classOf(i.Boot, false) // an older generation was rendered before None
		switch {
		case bootsLikeTemplate(i, g.Template) && readable:
			c, known = template, true
		case i.Generation != cloud.GenerationNew && i.Boot == nil:
			c, known = plan.Hybrid, alwaysLaunchedWithAddresses(w.spec)
		}
		if !known {
			// It may be of either class; assuming both is the worst case.
			if !w.p.UpdatesAllRoles() || i.Generation != cloud.GenerationOld || template != addressed { // an outdated one is no canary
				w.state.RunningWorkers |= plan.ClassSet(addressed)
			}
			c = plan.Gossip
		}
		w.state.RunningWorkers |= plan.ClassSet(c)
		group.Live[c.String()]++
	}
	w.observeWarmPool(g, template, readable, addressed)
	w.p.Groups = append(w.p.Groups, group)
}

// observeWarmPool records the classes of a warm pool's instances. They are not counted as nodes, but the group's next
// node is one of them, and boots with the configuration that it was launched with.
func (w *observer) observeWarmPool(g cloud.Group, template plan.Class, readable bool, addressed plan.Class) {
	for _, i := range g.Warm() {
		c, known := classOf(i.Boot, false)
		switch {
		case readable && bootsLikeTemplate(i, g.Template):
			w.state.RunningWorkers |= plan.ClassSet(template)
		case known:
			w.state.RunningWorkers |= plan.ClassSet(c)
		default:
			w.state.RunningWorkers |= plan.ClassSet(plan.Gossip, addressed)
		}
	}
}

func (w *observer) recordControlPlaneGossipUse(g cloud.Group) {
	quiet, known := w.stored.Rendered[g.Name]
	if !known && w.state.SpecDNSNone {
		w.addFork(branch{"the control plane's launch templates still use gossip", func(s *plan.State) { s.ControlPlaneTemplateNoGossip = false }},
			branch{"the control plane's launch templates no longer use gossip", func(s *plan.State) { s.ControlPlaneTemplateNoGossip = true }})
	}
	w.state.ControlPlaneTemplateNoGossip = w.state.ControlPlaneTemplateNoGossip || quiet
	w.observeOldTemplates(g)
	group := plan.Group{Name: g.Name, Role: g.Role, Live: map[string]int{}}
	for _, i := range g.Living() {
		c := plan.Gossip
		switch {
		case quiet && bootsLikeTemplate(i, g.Template):
			c = plan.None
			w.state.ControlPlane.NoGossipKnown++
		default:
			w.state.ControlPlane.GossipKnown++
		}
		if w.state.SpecDNSNone && (i.Generation == cloud.GenerationUnknown || !known) {
			w.addFork(branch{i.ID + " uses gossip", func(*plan.State) {}}, branch{i.ID + " does not use gossip", func(s *plan.State) {
				if c == plan.Gossip {
					s.ControlPlane.GossipKnown--
					s.ControlPlane.NoGossipKnown++
				}
			}})
		}
		group.Live[c.String()]++
	}
	w.p.Groups = append(w.p.Groups, group)
}

func (w *observer) recordWhetherDNSControllerIsDeployed() {
	switch w.stored.Controller {
	case cloud.Yes:
		w.state.DNSControllerDeployed = true
	case cloud.No:
	default:
		w.addFork(branch{"dns-controller is deployed", func(s *plan.State) { s.DNSControllerDeployed = true }},
			branch{"dns-controller is not deployed", func(s *plan.State) { s.DNSControllerDeployed = false }})
	}
}

// starts returns a start state for each combination of what could not be observed. It stops early beyond MaxStarts.
func (w *observer) starts() []plan.Start {
	all := []plan.Start{{State: w.state}}
	for _, f := range w.forks {
		var next []plan.Start
		for _, s := range all {
			for _, b := range f.branches {
				t := plan.Start{State: s.State, Assumes: append(slices.Clone(s.Assumes), b.assumes)}
				b.apply(&t.State)
				if !slices.ContainsFunc(next, func(have plan.Start) bool { return have.State == t.State }) {
					next = append(next, t)
				}
			}
		}
		if all = next; len(all) > plan.MaxStarts {
			break
		}
	}
	for i := range all {
		all[i].State = all[i].State.WithRecordsUpdated()
	}
	return all
}

func (w *observer) describeUnreadableResources() string {
	return strings.Join(lists.Map(w.o.Gaps, cloud.Gap.String), "; ")
}

// observeAddressList records whether the worker groups have an address list, and whether every address in their launch
// templates is assigned to a control-plane node.
func (w *observer) observeAddressList(c *cluster.Cluster) {
	w.state.SpecHasAgent = c.WorkersHaveBoothook()
	listed, assigned := false, true
	for _, g := range w.o.Groups {
		if b := g.Template.Boot; b != nil && b.Listed {
			for _, text := range b.APIServerIPs {
				addr, _ := netip.ParseAddr(text) // no instance has the zero address
				_, has := w.o.FloatingIPOwner(addr)
				listed, assigned = true, assigned && has
			}
		}
	}
	w.state.StableControlPlaneIPs, w.state.ControlPlaneServesAgent = listed && assigned, listed && assigned
}

// roleOf returns a group's role. It falls back to the spec, since not every cloud records roles.
func roleOf(c *cluster.Cluster, g cloud.Group) cluster.Role {
	inSpec, _ := lists.Find(c.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
	return cmp.Or(g.Role, inSpec.Role)
}

// hidesNodes reports whether some nodes may be missing from an observation because the resource in g was unreadable.
func hidesNodes(g cloud.Gap) bool {
	return g.What == cloud.GapInstances || g.What == cloud.GapGroups || g.What == cloud.GapScalingGroups
}

// observeOldTemplates records whether a group has old launch template versions. Those of other clouds than AWS stay.
func (w *observer) observeOldTemplates(g cloud.Group) {
	w.state.OldTemplateVersionsExist = w.state.OldTemplateVersionsExist || g.Template.Older > 0 && !kops.On(w.p.Cloud).UpdatesAllRoles
}
