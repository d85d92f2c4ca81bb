package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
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
	case s.effective().ControlPlane.WithGossip() == 0:
		return noSeed
	}
	return ""
}

// describeBootBreach says why a worker of a class cannot join or survive a reboot, as a counterexample's last line.
func (p *Problem) describeBootBreach(s State, c Class) string {
	switch why := p.whyCannotJoin(s, c); {
	case why != "" && s.WorkerTemplates.Has(c):
		return fmt.Sprintf("the autoscaler adds %s: %s -> it never joins", c.describeWorker(), why)
	case c == Gossip:
		return fmt.Sprintf("%s reboots: %s -> its /etc/hosts is never updated again, and it loses the API when the control plane is replaced", p.describeWorker(c), s.whyGossipRebootFails())
	}
	return fmt.Sprintf("%s reboots: cloud-init rewrites /etc/hosts, and nothing writes api.internal again -> it stays NotReady", c.describeWorker())
}

// MovesOffGossip reports whether the plan renders new launch templates without gossip for a role, and replaces its nodes. Workers
// with a list of addresses do not count: their own boothook survives a rewrite.
func (p *Problem) MovesOffGossip(role cluster.Role) bool {
	return p.Via != Lab && !p.Upgrade && slices.ContainsFunc(p.Starts, func(start Start) bool {
		s := start.State
		if role == cluster.RoleNode {
			return p.To != cluster.Gossip && p.Endpoints == Balancer && s.RunningWorkers|s.WorkerTemplates != ClassSet(p.targetClass())
		}
		return role == cluster.RoleControlPlane && p.To == cluster.None && !s.ControlPlaneTemplateNoGossip
	})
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
			if t.ID.Restores() == cluster.RoleNode || p.UpdatesAllRoles() {
				t.phases = append(slices.Clip(t.phases), newPhase("the workers' launch templates have their original user data",
					func(p *Problem, s *State) { s.BoothookUnapplied = p.restoreTarget().BoothookUnapplied }))
			}
		}
	}
	return append(steps, p.addEtcHostsBoothookStep(), p.removeEtcHostsBoothookStep())
}
