package rehearse

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labexec"
)

// Start returns the topology in which the lab starts: none if the spec is None and
// no control-plane node of the plan's starts gossips; hybrid if the plan starts
// there, or if the spec is None and some still do; otherwise gossip.
func (c Config) Start() cluster.Topology {
	none, hybrid, gossips := c.Cluster.UsesNoneDNS(), c.Plan.Problem.From == cluster.Hybrid, false
	for _, s := range c.Plan.Problem.Starts {
		gossips = gossips || s.State.Members.GossipKnown+s.State.Members.GossipStale > 0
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

// kopsWorkers reports whether workers boot as kOps's do; otherwise they run Muster's programs.
func (c Config) kopsWorkers() bool {
	return c.Plan.Problem.Via != plan.Lab && c.Plan.Problem.Endpoints != plan.Addresses
}

// holds reports whether the rehearsal shows how addresses are held, which takes interfaces.
func (c Config) holds() bool {
	return c.Netns && slices.ContainsFunc(c.Plan.Steps, reservesFloatingIPs)
}

func reservesFloatingIPs(s plan.Planned) bool { return s.ID == plan.StepHoldAddresses }

// lab returns the lab that stands for the cluster. It has a load balancer if the plan's workers go through one, also
// where the plan has yet to make it.
func (c Config) lab() lab.Config {
	spec := *c.Cluster
	cfg := lab.Config{
		Cluster: &spec, Start: c.Start(), Kops: c.kopsWorkers(), Born: c.born(), Overlay: c.Overlay, Hold: c.holds(),
		Dir: c.Dir, Programs: c.Programs, Netns: c.Netns, Kubernetes: c.Kubernetes, Log: c.Log,
	}
	spec.API.LoadBalancer, spec.Groups = nil, slices.Clone(spec.Groups)
	if c.Plan.Problem.Endpoints != plan.Addresses {
		spec.API.LoadBalancer = &cluster.LoadBalancer{Class: cluster.LoadBalancerNetwork}
	}
	for i, g := range spec.Groups {
		spec.Groups[i].MinSize = max(g.MinSize, len(cfg.Born[g.Name]))
	}
	serves := !slices.ContainsFunc(c.Plan.Steps, labexec.StartsServing) || c.origin().Live != plan.Set(plan.Gossip)
	if cfg.Start == cluster.Gossip && serves {
		cfg.Start = cluster.Hybrid // its control plane serves workers already
	}
	return cfg
}

// origin returns the state in which the plan starts. Of several it is the first, without permissions that are uncertain.
func (c Config) origin() plan.State {
	s := c.Plan.Problem.Starts[0].State
	for _, other := range c.Plan.Problem.Starts {
		s.Lookup, s.PolicyBridge = s.Lookup && other.State.Lookup, s.PolicyBridge && other.State.PolicyBridge
	}
	return s
}

// born returns the classes of the living workers of each group. One that no group counts, as that of a warm pool, may
// be in any.
func (c Config) born() map[string][]lab.Template {
	counted := make(map[plan.Class][]string)
	for class := range c.origin().Live.Each {
		counted[class] = c.groupsWith(class)
	}
	born := make(map[string][]lab.Template)
	for _, g := range c.Cluster.GroupsOf(cluster.RoleNode) {
		if g.Size() == 0 {
			continue
		}
		for class := range c.origin().Live.Each {
			if in := counted[class]; len(in) == 0 || slices.Contains(in, g.Name) {
				born[g.Name] = append(born[g.Name], lab.Template(class.String()))
			}
		}
		if born[g.Name] == nil {
			born[g.Name] = []lab.Template{c.template(g.Name)}
		}
	}
	return born
}

func (c Config) groupsWith(class plan.Class) (names []string) {
	for _, g := range c.Plan.Problem.Groups {
		if g.Role == cluster.RoleNode && g.Live[class.String()] > 0 {
			names = append(names, g.Name)
		}
	}
	return names
}

// template returns what the next worker of a group is born as: of the plan's classes the one that boots as the audit
// saw, or else the first.
func (c Config) template(group string) (t lab.Template) {
	paths := map[plan.Class]cloud.BootPath{plan.Gossip: cloud.BootGossip, plan.Unresolved: cloud.BootName}
	for class := range c.origin().Templates.Each {
		if t == "" || c.verdict(group).Path == cmp.Or(paths[class], cloud.BootAddresses) {
			t = lab.Template(class.String())
		}
	}
	return t
}

// declare makes a lab declare what the cluster does at the start.
func (c Config) declare(d *lab.Declared) {
	labexec.Declare(d, c.origin())
	for g := range d.Templates {
		d.Templates[g] = c.template(g)
	}
}

// verdict returns the audit's on the next node of a group; zero if there is none.
func (c Config) verdict(group string) audit.Verdict { return c.audited(group).Verdict }

// audited returns the audit's verdicts on a group; zero if there are none.
func (c Config) audited(group string) audit.Group {
	if c.Audit != nil {
		for _, g := range c.Audit.Groups {
			if g.Name == group {
				return g
			}
		}
	}
	return audit.Group{}
}

// flaws are what a booting worker meets where a link is broken. A lab has no counterpart of the other links.
var flaws = map[string]lab.Flaw{
	audit.LinkEndpoints:   lab.DeadServer,
	audit.LinkNetwork:     lab.ClosedPort,
	audit.LinkController:  lab.ClosedPort,
	audit.LinkCertificate: lab.WrongCertificate,
	audit.LinkNames:       lab.DeadAPI,
	audit.LinkAPI:         lab.DeadAPI,
}

// flaw returns what the next worker of a group would meet, as far as a lab can have it.
func (c Config) flaw(group string) lab.Flaw {
	if v := c.verdict(group); c.kopsWorkers() && v.Path == cloud.BootAddresses {
		return flaws[v.BrokenLink]
	}
	return lab.Sound
}

// describeBoots says how the workers of a cluster that was observed boot, one line a group.
func (c Config) describeBoots() (lines []string) {
	if c.Audit == nil || !c.kopsWorkers() {
		return nil
	}
	phrases := map[lab.Template]string{lab.BornGossip: "with gossip", lab.BornUnresolved: "with a DNS name that does not resolve"}
	words := func(t lab.Template) string { return cmp.Or(phrases[t], "with the load balancer's addresses") }
	born := c.born()
	for _, g := range slices.Sorted(maps.Keys(born)) {
		lines = append(lines, fmt.Sprintf("%s: its workers were launched %s, and a new one would be launched %s", g, words(born[g][0]), words(c.template(g))))
	}
	return lines
}
