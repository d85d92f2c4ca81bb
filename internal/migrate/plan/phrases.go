package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// origin returns the first of the states in which the cluster may have started.
func (p *Problem) origin() State { return p.Starts[0].State }

// groups returns the groups of a role.
func (p *Problem) groups(role cluster.Role) []Group {
	return slices.DeleteFunc(slices.Clone(p.Groups), func(g Group) bool { return g.Role != role })
}

// describeNode returns a phrase for a node of a role, for traces.
func (p *Problem) group(role cluster.Role) string {
	if all := p.groups(role); len(all) > 0 {
		return "a node of " + all[0].Name
	}
	return fmt.Sprintf("a %s node", role)
}

// worker returns the phrase for a running worker of a class, with its instance group if the plan knows one.
func (p *Problem) worker(c Class) string {
	for _, g := range p.groups(cluster.RoleNode) {
		if g.Live[c.String()] > 0 {
			return fmt.Sprintf("%s in %s", c.worker(), g.Name)
		}
	}
	return c.worker()
}

// worker returns the phrase for any worker of the class.
func (c Class) worker() string { return "a worker with " + Set(c).describe() }

var classPhrases = [classCount]string{
	Gossip: "gossip", Unresolved: "no API address", Hybrid: "DNS mode hybrid", None: "DNS mode None", List: "a list of API addresses",
}

// describe returns what workers or launch templates of the classes have.
func (s Classes) describe() string {
	var phrases []string
	for c := range s.Each {
		phrases = append(phrases, classPhrases[c])
	}
	return strings.Join(phrases, " or ")
}

// DNSMode returns a DNS mode as kOps writes it.
func DNSMode(t cluster.DNSMode) string {
	if t == cluster.None {
		return "None"
	}
	return string(t)
}

// loadBalancer returns the name of the kind of load balancer that workers can use.
func (p *Problem) loadBalancer() string {
	if p.Cloud == cluster.AWS {
		return "NLB"
	}
	return "load balancer"
}

func (p *Problem) newLoadBalancer() string {
	if p.Cloud == cluster.AWS {
		return "an NLB"
	}
	return "a load balancer"
}

func (p *Problem) role() string { return "nodes." + p.Cluster }

// String describes the cluster in one line.
func (s State) String() string {
	var parts []string
	say := func(yes bool, format string, args ...any) {
		if yes {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	say(s.Live != 0, "workers with %s", s.Live.describe())
	say(s.Templates != 0, "worker launch templates with %s", s.Templates.describe())
	gossiping, quiet := s.Members.gossiping(), s.Members.quiet()
	nodes := func(n uint8) string { return humanize.Count(int(n), "control-plane node") }
	say(gossiping > 0, "%s with gossip", nodes(gossiping))
	say(quiet > 0, "%s without gossip", nodes(quiet))
	say(s.Away > 0, "%s down", nodes(s.Away))
	say(s.Network && s.API && s.Config, "load balancer serves 443 and 3988")
	say(s.Network && s.API && !s.Config, "load balancer serves 443")
	say(s.Network && !s.API, "load balancer without targets")
	say(s.Classic && !s.Emptied, "Classic Load Balancer serves kubectl and CI")
	say(s.Classic && s.Emptied, "Classic Load Balancer without targets")
	say(s.Serves, "control plane answers at its floating IPs")
	say(s.Controller, "dns-controller is deployed")
	say(s.Kept, "dns-controller is protected from pruning")
	say(s.Bridge, "temporary gossip record")
	say(s.Lookup, "workers have the gossip permissions")
	say(s.hasPolicy(), "temporary IAM policy")
	say(!s.controlPlaneCanLaunch(), "no new control-plane node can join")
	return strings.Join(parts, "; ")
}
