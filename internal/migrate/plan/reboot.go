package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
)

// The model of reboots. A reboot is not a first boot: the kubelet is enabled and its certificates are on disk, so the node
// needs neither nodeup nor kops-controller. It needs api.internal in /etc/hosts. On a node that gossips protokube keeps that
// current. On any other node it is what the first boot wrote, unless cloud-init rewrites the file; the step preserve-hosts
// gives such instance groups a boothook.

// bootViolations returns the classes of worker for which a first boot or a reboot goes wrong. start is the state in which the
// plan began.
func (p *Problem) bootViolations(start, s State) (all breaches) {
	for c := range s.WorkerTemplates.Each {
		if p.whyCannotJoin(s, c) != "" || s.dropsHosts(c) && !start.dropsHosts(Hybrid) && !start.dropsHosts(None) {
			all |= breach{Boot, c}.bit()
		}
	}
	if s.RunningWorkers.Has(Gossip) && s.whyGossipRebootFails() != "" {
		all |= breach{Boot, Gossip}.bit()
	}
	return all
}

// dropsHosts reports whether workers of a class that are launched now would lose api.internal at a reboot.
func (s State) dropsHosts(c Class) bool {
	return s.BoothookUnapplied && s.WorkerTemplates.Has(c) && (c == Hybrid || c == None)
}

// whyGossipRebootFails returns why protokube would not get the gossip records on a worker that reboots; empty if it would.
func (s State) whyGossipRebootFails() string {
	switch {
	case !s.WorkersCanListInstances && !s.WorkersTemporaryPolicy:
		return "its IAM role no longer allows listing instances, so protokube does not start"
	case s.effective().ControlPlane.withGossip() == 0:
		return noSeed
	}
	return ""
}

// describeBootBreach returns the last line of a counterexample to [Boot].
func (p *Problem) describeBootBreach(s State, c Class) string {
	switch why := p.whyCannotJoin(s, c); {
	case why != "" && s.WorkerTemplates.Has(c):
		return fmt.Sprintf("the autoscaler adds %s: %s -> it never joins", c.describeWorker(), why)
	case c == Gossip:
		return fmt.Sprintf("%s reboots: %s -> its /etc/hosts is never updated again, and it loses the API when the control plane is replaced", p.describeWorker(c), s.whyGossipRebootFails())
	}
	return fmt.Sprintf("%s reboots: cloud-init rewrites /etc/hosts, and nothing writes api.internal again -> it stays NotReady", c.describeWorker())
}

// leavesGossip reports whether the plan renders new launch templates without gossip for a role, and replaces its nodes. Workers
// with a list of addresses do not count: their own boothook survives a rewrite.
func (p *Problem) leavesGossip(role cluster.Role) bool {
	return p.Via != Lab && slices.ContainsFunc(p.Starts, func(start Start) bool {
		s := start.State
		if role == cluster.RoleNode {
			return p.To != cluster.Gossip && p.Endpoints == Balancer && s.RunningWorkers|s.WorkerTemplates != ClassSet(p.targetClass())
		}
		return role == cluster.RoleControlPlane && p.To == cluster.None && !s.ControlPlaneTemplateNoGossip
	})
}

// observeHosts chooses the instance groups that need the boothook that preserves /etc/hosts, and records in the start
// states whether they have it. o is nil for a problem that is made from a spec alone.
func (p *Problem) observeHosts(c *cluster.Cluster, o *cloud.Observation, a Options) {
	var missing, unapplied bool
	for _, g := range c.Groups {
		applied := p.templatePreservesHosts(o, g)
		needed := slices.Contains(a.preserveHosts, g.Name)
		if !a.planned && p.leavesGossip(g.Role) && !(g.PreservesHosts && applied) {
			hosts := c.HostsAtBoot(g, a.Nodes[g.Name])
			if g.Karpenter && hosts.Hosts == cloudinit.Rewritten {
				p.Blocked = append(p.Blocked, karpenterHostsBlocker(g.Name, hosts.Source))
			}
			if needed = hosts.NeedsBoothook() && !g.Karpenter; !needed && hosts.Hosts == cloudinit.Unknown && !g.PreservesHosts {
				p.HostsUnknown = append(p.HostsUnknown, g.Name)
			}
		}
		if needed {
			p.PreserveHosts = append(p.PreserveHosts, g.Name)
			missing = missing || !g.PreservesHosts
			unapplied = unapplied || g.Role == cluster.RoleNode && !applied
		}
	}
	for i := range p.Starts {
		p.Starts[i].State.BoothookMissing, p.Starts[i].State.BoothookUnapplied = missing, unapplied
	}
}

// templatePreservesHosts reports whether a group's next instance has the boothook. Without a launch template to read, the
// spec decides.
func (p *Problem) templatePreservesHosts(o *cloud.Observation, g cluster.Group) bool {
	if o != nil && kops.On(p.Cloud).HasTemplates {
		for _, seen := range o.Groups {
			if seen.Name == g.Name && seen.Template.Boot != nil {
				return seen.Template.Boot.PreservesHosts
			}
		}
	}
	return g.PreservesHosts
}

// CheckHosts compares the plan with what running nodes show, by instance group. It returns the groups that need the
// boothook and do not get it from the plan, and those of which that is still unknown, each with the evidence.
func (p Problem) CheckHosts(c *cluster.Cluster, nodes map[string]cloudinit.Evidence) (unprotected, unknown []string) {
	for _, g := range c.Groups {
		if !p.leavesGossip(g.Role) || g.PreservesHosts || slices.Contains(p.PreserveHosts, g.Name) {
			continue
		}
		// Where the plan had evidence, a log that is unreadable now does not refute it.
		assumed := slices.Contains(p.HostsUnknown, g.Name)
		switch hosts := c.HostsAtBoot(g, nodes[g.Name]); {
		case hosts.Hosts == cloudinit.Rewritten, assumed && hosts.NeedsBoothook() && !g.Karpenter:
			unprotected = append(unprotected, fmt.Sprintf("%s (%s)", g.Name, hosts.Source))
		case assumed && hosts.Hosts == cloudinit.Unknown:
			unknown = append(unknown, fmt.Sprintf("%s (%s)", g.Name, hosts.Source))
		}
	}
	return unprotected, unknown
}

// risks returns the assumptions that nothing confirms.
func (p *Problem) risks() []string {
	if len(p.HostsUnknown) == 0 {
		return nil
	}
	return []string{"cloud-init is assumed not to rewrite /etc/hosts in " + strings.Join(p.HostsUnknown, ", ") +
		"; if it does, a migrated node loses the API at a reboot; to find out, run muster plan cluster with --kubeconfig (muster explain MU506)"}
}

// withHostsSteps adds the steps that preserve the hosts block, and the checks that put them before the updates.
func (p *Problem) withHostsSteps(steps []Step) []Step {
	if len(p.PreserveHosts) == 0 {
		return steps
	}
	for i := range steps {
		switch t := &steps[i]; {
		case t.ID.Updates() != "":
			t.preconditions = append(slices.Clip(t.preconditions), condition{"the instance groups have the boothook that preserves /etc/hosts",
				func(_ *Problem, s State) bool { return !s.BoothookMissing }})
		case t.ID.Replaces() == cluster.RoleNode:
			t.preconditions = append(slices.Clip(t.preconditions), condition{"a new worker keeps the API's entry in /etc/hosts at a reboot",
				func(p *Problem, s State) bool { return !s.dropsHosts(p.targetClass()) }})
		case t.ID.Restores() != "":
			// With the boothook the restored launch templates would differ from the original ones, and every node would be replaced.
			t.preconditions = append(slices.Clip(t.preconditions), condition{"the instance groups have their original user data",
				func(p *Problem, s State) bool { return s.BoothookMissing == p.restoreTarget().BoothookMissing }})
			if t.ID.Restores() == cluster.RoleNode || p.updatesAllRoles() {
				t.phases = append(slices.Clip(t.phases), newPhase("the workers' launch templates have their original user data",
					func(p *Problem, s *State) { s.BoothookUnapplied = p.restoreTarget().BoothookUnapplied }))
			}
		}
	}
	return append(steps, p.addEtcHostsBoothookStep(), p.removeEtcHostsBoothookStep())
}
