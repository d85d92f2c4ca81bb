package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// firstStartState returns the first of the states that the cluster may be in when the plan begins.
func (p *Problem) firstStartState() State { return p.Starts[0].State }

func (p *Problem) GroupsWithRole(role cluster.Role) []Group {
	return slices.DeleteFunc(slices.Clone(p.Groups), func(g Group) bool { return g.Role != role })
}

// describeNode returns a phrase for a node of a role, for traces.
func (p *Problem) describeNode(role cluster.Role) string {
	if all := p.GroupsWithRole(role); len(all) > 0 {
		return "a node of " + all[0].Name
	}
	return fmt.Sprintf("a %s node", role)
}

// describeWorker returns the phrase for a running worker of a class, with its instance group if the plan knows one.
func (p *Problem) describeWorker(c Class) string {
	for _, g := range p.GroupsWithRole(cluster.RoleNode) {
		if g.Live[c.String()] > 0 {
			return fmt.Sprintf("%s in %s", c.describeWorker(), g.Name)
		}
	}
	return c.describeWorker()
}

// describeWorker returns the phrase for any worker of the class.
func (c Class) describeWorker() string { return "a worker with " + ClassSet(c).Describe() }

var classPhrases = [classCount]string{
	Gossip: "gossip", Unresolved: "no API address", Hybrid: "DNS mode hybrid", None: "DNS mode None", List: "a list of API addresses",
}

// Describe returns a phrase for how workers or launch templates of the classes find the API, joined by "or".
func (s Classes) Describe() string {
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

// loadBalancerNoun returns the name of the kind of load balancer that workers can use.
func (p *Problem) loadBalancerNoun() string {
	if p.Cloud == cluster.AWS {
		return "NLB"
	}
	return "load balancer"
}

func (p *Problem) loadBalancerNounWithArticle() string {
	if p.Cloud == cluster.AWS {
		return "an NLB"
	}
	return "a load balancer"
}

func (p *Problem) workerIAMRoleName() string { return "nodes." + p.Cluster }

// String describes the cluster in one line.
func (s State) String() string {
	var parts []string
	add := func(yes bool, format string, args ...any) {
		if yes {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(s.RunningWorkers != 0, "workers with %s", s.RunningWorkers.Describe())
	add(s.WorkerTemplates != 0, "worker launch templates with %s", s.WorkerTemplates.Describe())
	gossiping, quiet := s.ControlPlane.WithGossip(), s.ControlPlane.WithoutGossip()
	nodes := func(n uint8) string { return humanize.Count(int(n), "control-plane node") }
	add(gossiping > 0, "%s with gossip", nodes(gossiping))
	add(quiet > 0, "%s without gossip", nodes(quiet))
	add(s.ControlPlaneDown > 0, "%s down", nodes(s.ControlPlaneDown))
	add(s.NLBExists && s.NLBServesAPI && s.NLBServesKopsController, "load balancer serves 443 and 3988")
	add(s.NLBExists && s.NLBServesAPI && !s.NLBServesKopsController, "load balancer serves 443")
	add(s.NLBExists && !s.NLBServesAPI, "load balancer without targets")
	add(s.ClassicLBExists && !s.ClassicLBEmptied, "Classic Load Balancer serves kubectl and CI")
	add(s.ClassicLBExists && s.ClassicLBEmptied, "Classic Load Balancer without targets")
	add(s.ControlPlaneServesAgent, "control plane answers at its floating IPs")
	add(s.DNSControllerDeployed, "dns-controller is deployed")
	add(s.DNSControllerProtected, "dns-controller is protected from pruning")
	add(s.TemporaryRecord, "temporary gossip record")
	add(s.WorkersCanListInstances, "workers have the gossip permissions")
	add(s.anyRoleHasTemporaryIAMPolicy(), "temporary IAM policy")
	add(!s.controlPlaneCanLaunch(), "no new control-plane node can join")
	return strings.Join(parts, "; ")
}
