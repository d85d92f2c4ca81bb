package plan

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

// Step is one step of a plan: something that an executor does.
//
// Its preconditions are checked against the cluster just before it begins, and the plan stops if one is not met. That
// is safe, because every state in which it may stop has been checked.
type Step struct {
	ID    StepID
	Title string
	Why   string // why it is needed, and why at this point

	// Undo is the ID of the step that reverts it; empty if restoring the prior
	// configuration does, or if nothing can.
	Undo StepID
	// Temporary means that a later step of the plan undoes its effect.
	Temporary bool
	// NeedsApproval means that a run waits for the operator's approval before it.
	NeedsApproval bool
	// Irreversible: nothing reverts it.
	Irreversible bool

	Cost Cost // upper bound, as if every node needed it

	preconditions []condition
	phases        []transition

	updates   []Update                     // the runs of kops update cluster that it consists of via kOps; nil if there is none
	how       []string                     // what the operator types, or what Muster does itself; nil if that is the update
	terraform func(Workspace) shell.Script // its commands via Terraform; nil if how applies there too
	byHand    func(Workspace) shell.Script // what takes the place of Muster's own work, on the clouds where a plan may be manual
	installs  string                       // what it puts on nodes
}

// condition is a precondition of a step.
type condition struct {
	text  string // for display
	isMet func(p *Problem, s State) bool
}

// Cost is what a step costs. Costs are compared by Replaced, then by Risk, then
// by Minutes.
type Cost struct {
	Replaced int `json:"replaced"` // nodes replaced
	Risk     int `json:"risk"`     // weighted count of changes to the cloud or cluster that can go wrong
	Minutes  int `json:"minutes"`  // planning figures, not measurements; 0 for a step of seconds
}

func (c Cost) plus(d Cost) Cost {
	return Cost{c.Replaced + d.Replaced, c.Risk + d.Risk, c.Minutes + d.Minutes}
}

// weight packs a cost into a number that orders as costs do. The parts stay far
// below the width of their fields: a plan replaces each of at most a million nodes
// a few times.
func (c Cost) weight() uint64 {
	return uint64(c.Replaced)<<36 | uint64(c.Risk)<<20 | uint64(c.Minutes)
}

// unmetPrecondition returns the text of the first precondition that is not met, or "" if all are.
func (t Step) unmetPrecondition(p *Problem, s State) (missing string) {
	for _, n := range t.preconditions {
		if !n.isMet(p, s) {
			return n.text
		}
	}
	return ""
}

// newPhase returns one part of a step in the planner's model, which applies f to the state, once. text describes it.
func newPhase(text string, f func(p *Problem, s *State)) transition {
	return transition{
		text: func(*Problem, State, State) string { return text },
		next: func(p *Problem, s State, out []State) []State {
			t := s
			f(p, &t)
			if t = t.WithRecordsUpdated(); t != s {
				out = append(out, t)
			}
			return out
		},
	}
}

// The preconditions that steps share.
var (
	specUnchanged     = condition{"the spec has no changes other than the plan's", func(_ *Problem, s State) bool { return !s.SpecEditedByOthers }}
	controlPlaneUp    = condition{"every control-plane node is up", func(_ *Problem, s State) bool { return s.ControlPlaneDown == 0 }}
	endpointsVerified = condition{"workers have reached every new API address", func(_ *Problem, s State) bool { return s.EndpointsVerified }}
	hasAPIAddress     = condition{"kOps has an API address to give to new workers", func(p *Problem, s State) bool { return p.RenderedClass(s) != Unresolved }}
	canariesJoined    = condition{"a worker launched from the current launch templates is running", func(_ *Problem, s State) bool { return s.WorkerTemplates&^s.RunningWorkers == 0 }}
	workersCurrent    = condition{"every worker matches its current launch template", func(_ *Problem, s State) bool {
		return s.RunningWorkers == s.WorkerTemplates || s.RunningWorkers == 0 // all groups may have been scaled to zero
	}}
	// kOps 1.36 refuses None beside a classic load balancer, whatever workers use.
	acceptsNone = condition{"the API does not depend on a Classic Load Balancer, with which kOps refuses None", func(p *Problem, s State) bool {
		return p.Via == Lab || !s.SpecHasClassic && (s.NLBExists || !s.ClassicLBExists)
	}}
	// protokube and muster-agent would both write the hosts block.
	agentInstallable = condition{"the spec has DNS mode None, which muster install requires", func(p *Problem, s State) bool { return p.Via == Lab || s.SpecDNSNone }}
	nlbServesAPI     = condition{"the API answers through the NLB", func(_ *Problem, s State) bool { return s.balancerServes() }}

	// dns-controller connects to protokube on its own node, which a control-plane node without gossip does not run.
	dnsControllerNotKept = condition{
		"Muster is not keeping dns-controller for a control plane without gossip",
		func(_ *Problem, s State) bool { return !s.DNSControllerProtected || !s.ControlPlaneTemplateNoGossip },
	}

	// An update of a gossip cluster adds port 3988 to the load balancer, and must not take the place of the steps that verify it.
	verifiedUnlessNone = condition{"the spec has DNS mode None, or " + endpointsVerified.text, func(_ *Problem, s State) bool { return s.SpecDNSNone || s.EndpointsVerified }}

	controlPlaneTemplatesWithoutGossip = condition{"the control plane's launch templates no longer use gossip", func(_ *Problem, s State) bool { return s.ControlPlaneTemplateNoGossip }}

	noGossipWorkers = condition{"no worker and no worker launch template uses gossip", func(_ *Problem, s State) bool { return !s.hasGossipWorkers() }}
	gossipGone      = condition{"no node and no launch template uses gossip", func(_ *Problem, s State) bool {
		return !s.hasGossipWorkers() && s.ControlPlane.WithGossip() == 0 && s.ControlPlaneDown == 0 && s.ControlPlaneTemplateNoGossip
	}}
)

// RenderedClass returns the class that kOps 1.36 renders into the workers' templates from
// the spec and what it finds in the cloud.
func (p *Problem) RenderedClass(s State) Class {
	switch {
	case s.SpecHasAgent && (s.SpecDNSNone || p.Via == Lab): // with kOps's gossip the agent would not be the only writer of the hosts block
		return List
	case s.SpecDNSNone && s.NLBExists:
		return None
	case s.SpecDNSNone:
		return Unresolved
	case s.NLBExists && !s.SpecHasClassic:
		return Hybrid
	default:
		return Gossip
	}
}

// renderWorkerTemplates is the phase in which an update changes the workers' templates,
// group by group.
func renderWorkerTemplates(to func(p *Problem, s State) Class) transition {
	return transition{
		text: func(p *Problem, from, to State) string {
			if added := to.WorkerTemplates &^ from.WorkerTemplates; added != 0 {
				return "the launch template of the first worker instance group now has " + p.describeClasses(added)
			}
			if to.WorkerTemplates == from.WorkerTemplates {
				return "every worker launch template now has the boothook"
			}
			return "every worker launch template now has " + p.describeClasses(to.WorkerTemplates)
		},
		next: func(p *Problem, s State, out []State) []State {
			c := to(p, s)
			t := s
			t.BoothookUnapplied = s.BoothookUnapplied && s.BoothookMissing
			if s.WorkerTemplates == ClassSet(c) && t == s {
				return out
			}
			t.OldTemplateVersionsExist = p.keepsVersions()
			if t.WorkerTemplates.Has(c) {
				t.WorkerTemplates = ClassSet(c)
			} else {
				t.WorkerTemplates |= ClassSet(c)
			}
			return append(out, t)
		},
	}
}

// replaceWorkers is the phase in which a roll replaces workers.
func replaceWorkers() transition {
	return transition{
		text: func(p *Problem, from, to State) string {
			if added := to.RunningWorkers &^ from.RunningWorkers; added != 0 {
				return "a worker is replaced by one with " + p.describeClasses(added)
			}
			return "the last worker with " + p.describeClasses(from.RunningWorkers&^to.RunningWorkers) + " is replaced"
		},
		next: func(p *Problem, s State, out []State) []State {
			for c := range (s.WorkerTemplates &^ s.RunningWorkers).Each {
				t := s
				t.RunningWorkers |= ClassSet(c)
				out = append(out, t)
			}
			if len(out) > 0 {
				return out
			}
			for c := range (s.RunningWorkers &^ s.WorkerTemplates).Each {
				t := s
				t.RunningWorkers &^= ClassSet(c)
				out = append(out, t)
			}
			return out
		},
	}
}

// replaceControlPlaneNodes is the phase in which a roll replaces the control-plane nodes that
// differ from the current template, atOnce at a time.
func replaceControlPlaneNodes(atOnce uint8) transition {
	return transition{
		text: func(p *Problem, from, to State) string {
			switch {
			case to.ControlPlaneDown > from.ControlPlaneDown:
				return p.describeNode(cluster.RoleControlPlane) + " is terminated to be replaced"
			case to.ControlPlaneTemplateNoGossip && !p.Upgrade:
				return "the new control-plane node is up, and does not use gossip"
			default:
				return "the new control-plane node is up"
			}
		},
		next: func(_ *Problem, s State, out []State) []State {
			if s.ControlPlaneDown > 0 {
				out = append(out, s.withControlPlaneNodeReplaced())
			}
			if s.ControlPlaneDown >= atOnce {
				return out
			}
			s.ControlPlane.eachWithOneRemoved(func(m ControlPlaneNodes) {
				if old := m.WithGossip() < s.ControlPlane.WithGossip(); old == s.ControlPlaneTemplateNoGossip {
					t := s
					t.ControlPlane, t.ControlPlaneDown = m, s.ControlPlaneDown+1
					out = append(out, t.WithRecordsUpdated())
				}
			})
			return out
		},
	}
}
