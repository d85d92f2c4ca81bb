package rehearse

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labexec"
)

// StartMode returns the DNS mode in which the lab starts: None if the spec is None and no control-plane node gossips in
// any start state of the plan; hybrid if the plan starts there, or if the spec is None and some still gossip; otherwise
// gossip.
func (c Config) StartMode() cluster.DNSMode {
	none, hybrid, gossips := c.Cluster.UsesNoneDNS(), c.Plan.Problem.From == cluster.Hybrid, false
	for _, s := range c.Plan.Problem.Starts {
		gossips = gossips || s.State.ControlPlane.GossipKnown+s.State.ControlPlane.GossipStale > 0
	}
	switch {
	case none && !gossips:
		return cluster.None
	case none || hybrid:
		return cluster.Hybrid
	default:
		return cluster.Gossip
	}
}

// usesKopsWorkers reports whether workers boot as kOps's do; otherwise they run Muster's binaries.
func (c Config) usesKopsWorkers() bool {
	return c.Plan.Problem.Via != plan.Lab && c.Plan.Problem.Endpoints != plan.Addresses
}

// usesFloatingIPs reports whether the rehearsal exercises floating IPs, which needs network namespaces.
func (c Config) usesFloatingIPs() bool {
	return c.Netns && slices.ContainsFunc(c.Plan.Steps, reservesFloatingIPs)
}

func reservesFloatingIPs(s plan.Planned) bool { return s.ID == plan.StepHoldAddresses }

// labConfig returns the configuration of the lab that simulates the cluster. It has a load balancer if the plan's
// workers use one, even if the plan has yet to create it.
func (c Config) labConfig() lab.Config {
	spec := *c.Cluster
	cfg := lab.Config{
		Cluster: &spec, Start: c.StartMode(), Kops: c.usesKopsWorkers(), LaunchedWith: c.launchedWith(), Mesh: c.Mesh, FloatingIPs: c.usesFloatingIPs(),
		Dir: c.Dir, Binaries: c.Binaries, Netns: c.Netns, Kubernetes: c.Kubernetes, Log: c.Log,
	}
	spec.API.LoadBalancer, spec.Groups = nil, slices.Clone(spec.Groups)
	if c.Plan.Problem.Endpoints != plan.Addresses {
		spec.API.LoadBalancer = &cluster.LoadBalancer{Class: cluster.LoadBalancerNetwork}
	}
	for i, g := range spec.Groups {
		spec.Groups[i].MinSize = max(g.MinSize, len(cfg.LaunchedWith[g.Name]))
	}
	serves := !slices.ContainsFunc(c.Plan.Steps, labexec.StartsServing) || c.startState().RunningWorkers != plan.ClassSet(plan.Gossip)
	if cfg.Start == cluster.Gossip && serves {
		cfg.Start = cluster.Hybrid // its control plane serves workers already
	}
	return cfg
}

// startState returns the plan's first start state, without the permissions that another start state lacks.
func (c Config) startState() plan.State {
	s := c.Plan.Problem.Starts[0].State
	for _, other := range c.Plan.Problem.Starts {
		s.WorkersCanListInstances, s.WorkersTemporaryPolicy = s.WorkersCanListInstances && other.State.WorkersCanListInstances, s.WorkersTemporaryPolicy && other.State.WorkersTemporaryPolicy
	}
	return s
}

// launchedWith returns the launch templates of the running workers, by instance group. A kind of worker that no group
// counts, such as a warm pool's, is added to every group.
func (c Config) launchedWith() map[string][]lab.Template {
	counted := make(map[plan.Class][]string)
	for class := range c.startState().RunningWorkers.Each {
		counted[class] = c.workerGroupsWithNodesOfClass(class)
	}
	launchedWith := make(map[string][]lab.Template)
	for _, g := range c.Cluster.GroupsOf(cluster.RoleNode) {
		if g.Size() == 0 {
			continue
		}
		for class := range c.startState().RunningWorkers.Each {
			if in := counted[class]; len(in) == 0 || slices.Contains(in, g.Name) {
				launchedWith[g.Name] = append(launchedWith[g.Name], lab.Template(class.String()))
			}
		}
		if launchedWith[g.Name] == nil {
			launchedWith[g.Name] = []lab.Template{c.nextTemplate(g.Name)}
		}
	}
	return launchedWith
}

// workerGroupsWithNodesOfClass returns the instance groups with live workers that find the API as class says.
func (c Config) workerGroupsWithNodesOfClass(class plan.Class) (names []string) {
	for _, g := range c.Plan.Problem.Groups {
		if g.Role == cluster.RoleNode && g.Live[class.String()] > 0 {
			names = append(names, g.Name)
		}
	}
	return names
}

// nextTemplate returns the launch template of an instance group's next worker: of those in the plan's start state, the
// one that finds the API in the way that the audit saw, or else the first.
func (c Config) nextTemplate(group string) (t lab.Template) {
	paths := map[plan.Class]cloud.BootPath{plan.Gossip: cloud.BootGossip, plan.Unresolved: cloud.BootName}
	for class := range c.startState().WorkerTemplates.Each {
		if t == "" || c.auditVerdict(group).Path == cmp.Or(paths[class], cloud.BootAddresses) {
			t = lab.Template(class.String())
		}
	}
	return t
}

// declareStartState sets d, the lab's simulated spec, launch templates, IAM and add-ons, to the plan's start state.
func (c Config) declareStartState(d *lab.Declared) {
	labexec.Declare(d, c.startState())
	for g := range d.Templates {
		d.Templates[g] = c.nextTemplate(g)
	}
}

// auditVerdict returns the audit's verdict on whether an instance group's next node can join; zero if there is none.
func (c Config) auditVerdict(group string) audit.Verdict { return c.auditedGroup(group).Verdict }

// auditedGroup returns the audit's verdicts on whether an instance group's nodes can join; zero if there are none.
func (c Config) auditedGroup(group string) audit.Group {
	if c.Audit == nil {
		return audit.Group{}
	}
	audited, _ := lists.Find(c.Audit.Groups, func(g audit.Group) bool { return g.Name == group })
	return audited
}

// bootFailures maps the audit's broken links to the failures that simulate them. A lab cannot simulate the other links.
var bootFailures = map[string]lab.BootFailure{
	audit.LinkEndpoints:   lab.DeadServer,
	audit.LinkNetwork:     lab.ClosedPort,
	audit.LinkController:  lab.ClosedPort,
	audit.LinkCertificate: lab.WrongCertificate,
	audit.LinkNames:       lab.DeadAPI,
	audit.LinkAPI:         lab.DeadAPI,
}

// bootFailure returns the failure that a group's next worker would meet, as far as a lab can simulate it.
func (c Config) bootFailure(group string) lab.BootFailure {
	if v := c.auditVerdict(group); c.usesKopsWorkers() && v.Path == cloud.BootAddresses {
		return bootFailures[v.BrokenLink]
	}
	return lab.NoBootFailure
}

// describeBoots describes how the workers of an audited cluster boot, one line per group.
func (c Config) describeBoots() (lines []string) {
	if c.Audit == nil || !c.usesKopsWorkers() {
		return nil
	}
	phrases := map[lab.Template]string{lab.TemplateGossip: "with gossip", lab.TemplateUnresolved: "with a DNS name that does not resolve"}
	words := func(t lab.Template) string { return cmp.Or(phrases[t], "with the load balancer's addresses") }
	launchedWith := c.launchedWith()
	for _, g := range slices.Sorted(maps.Keys(launchedWith)) {
		lines = append(lines, fmt.Sprintf("%s: its workers were launched %s, and a new one would be launched %s", g, words(launchedWith[g][0]), words(c.nextTemplate(g))))
	}
	return lines
}
