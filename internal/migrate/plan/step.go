package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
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
	Bridge bool
	// NeedsApproval means that a run waits for the operator's approval before it.
	Hold bool
	// Irreversible: nothing reverts it.
	Irreversible bool

	Cost Cost // upper bound, as if every node needed it

	// Outage describes unavoidable API downtime for external clients; usually empty. The downtime must end with the
	// step.
	Outage string

	needs  []need
	phases []change

	updateFlags []string                 // the flags of the kops update cluster that it runs via kOps; nil if it runs none
	how         []string                 // what the operator types, or what Muster does itself; nil if that is the update
	terraform   func(Workspace) []string // its commands via Terraform; nil if how applies there too
	installs    string                   // what it puts on nodes
}

// condition is a precondition of a step.
type need struct {
	text  string // for display
	holds func(p *Problem, s State) bool
}

// Cost is what a step costs. Costs are compared by Replaced, then by Risk, then
// by Minutes.
type Cost struct {
	Replaced int `json:"replaced"` // nodes replaced
	Risk     int `json:"risk"`     // weighted count of changes to the cloud or cluster that can go wrong
	Minutes  int `json:"minutes"`  // planning figures, not measurements
}

// RollbackTitle returns the title of a rollback step, or its ID if the step is unknown.
func (p Problem) RollbackTitle(id StepID) string {
	steps := p.rollbackSteps()
	if i := slices.IndexFunc(steps, func(t Step) bool { return t.ID == id }); i >= 0 {
		return steps[i].Title
	}
	return string(id)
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

// announcedOutage returns the breaches that the step may cause while it lasts.
func (t Step) announcedOutage() breaches {
	if t.Outage == "" {
		return 0
	}
	return peopleOutage
}

// violationsToCheck returns the violations to look for, given the number of completed steps: 0 while the step runs,
// more once it is done.
func (t Step) targets(excused breaches) func(done int) breaches {
	return func(done int) breaches {
		if done == 0 {
			return ^(excused | t.announcedOutage())
		}
		return ^excused
	}
}

// unmetPrecondition returns the text of the first precondition that is not met, or "" if all are.
func (t Step) ready(p *Problem, s State) (missing string) {
	for _, n := range t.needs {
		if !n.holds(p, s) {
			return n.text
		}
	}
	return ""
}

// set returns a phase that applies f to the state, once.
func set(text string, f func(p *Problem, s *State)) change {
	return change{
		text: func(*Problem, State, State) string { return text },
		next: func(p *Problem, s State, out []State) []State {
			t := s
			f(p, &t)
			if t = t.settled(); t != s {
				out = append(out, t)
			}
			return out
		},
	}
}

// The preconditions that steps share.
var (
	specUnchanged  = need{"the spec has no changes other than the plan's", func(_ *Problem, s State) bool { return !s.Edited }}
	allUp          = need{"every control-plane node is up", func(_ *Problem, s State) bool { return s.Away == 0 }}
	proven         = need{"workers have reached every new API address", func(_ *Problem, s State) bool { return s.Proven }}
	rendered       = need{"kOps has an API address to give to new workers", func(p *Problem, s State) bool { return p.render(s) != Unresolved }}
	canariesJoined = need{"a worker launched from the current launch templates is running", func(_ *Problem, s State) bool { return s.Templates&^s.Live == 0 }}
	workersCurrent = need{"every worker matches its current launch template", func(_ *Problem, s State) bool { return s.Live == s.Templates }}
	// kOps 1.36 refuses None beside a classic load balancer, whatever workers use.
	acceptsNone = need{"the API does not depend on a Classic Load Balancer, with which kOps refuses None", func(p *Problem, s State) bool {
		return p.Via == Lab || s.Network || !s.Classic
	}}
	// protokube and muster-agent would both write the hosts block.
	installable     = need{"the spec has DNS mode None, which muster install requires", func(p *Problem, s State) bool { return p.Via == Lab || s.None }}
	networkBalancer = need{"the API answers through the NLB", func(_ *Problem, s State) bool { return s.balancerServes() }}

	// dns-controller connects to protokube on its own node, which a control-plane node without gossip does not run.
	notKept = need{"Muster is not keeping dns-controller for a control plane without gossip", func(_ *Problem, s State) bool { return !s.Kept || !s.Quiet }}

	// An update of a gossip cluster adds port 3988 to the load balancer, and must not take the place of the steps that verify it.
	provenUnlessNone = need{"the spec has DNS mode None, or " + proven.text, func(_ *Problem, s State) bool { return s.None || s.Proven }}

	controlPlaneQuiet = need{"the control plane's launch templates no longer use gossip", func(_ *Problem, s State) bool { return s.Quiet }}

	noReaders  = need{"no worker and no worker launch template uses gossip", func(_ *Problem, s State) bool { return !s.hasReaders() }}
	gossipGone = need{"no node and no launch template uses gossip", func(_ *Problem, s State) bool {
		return !s.hasReaders() && s.Members.gossiping() == 0 && s.Away == 0 && s.Quiet
	}}
)

// render returns the class that kOps 1.36 renders into the workers' templates from
// the spec and what it finds in the cloud.
func (p *Problem) render(s State) Class {
	switch {
	case s.Agent && (s.None || p.Via == Lab): // with kOps's gossip the agent would not be the only writer of the hosts block
		return List
	case s.None && s.Network:
		return None
	case s.None:
		return Unresolved
	case s.Network:
		return Hybrid
	default:
		return Gossip
	}
}

// Renders returns the class that new workers have once their templates have been
// updated for the spec in s.
func (p *Problem) Renders(s State) Class { return p.render(s) }

// templates is the phase in which an update changes the workers' templates,
// group by group.
func templates(to func(p *Problem, s State) Class) change {
	return change{
		text: func(_ *Problem, from, to State) string {
			if added := to.Templates &^ from.Templates; added != 0 {
				return "the launch template of the first worker instance group now has " + added.describe()
			}
			if to.Templates == from.Templates {
				return "every worker launch template now has the boothook"
			}
			return "every worker launch template now has " + to.Templates.describe()
		},
		next: func(p *Problem, s State, out []State) []State {
			c := to(p, s)
			t := s
			t.BoothookUnapplied = s.BoothookUnapplied && s.BoothookMissing
			if s.Templates == Set(c) && t == s {
				return out
			}
			t.Old = p.keepsVersions()
			if t.Templates.Has(c) {
				t.Templates = Set(c)
			} else {
				t.Templates |= Set(c)
			}
			return append(out, t)
		},
	}
}

// replaceWorkers is the phase in which a roll replaces workers.
func replaceWorkers() change {
	return change{
		text: func(p *Problem, from, to State) string {
			if added := to.Live &^ from.Live; added != 0 {
				return "a worker is replaced by one with " + added.describe()
			}
			return "the last worker with " + (from.Live &^ to.Live).describe() + " is replaced"
		},
		next: func(p *Problem, s State, out []State) []State {
			for c := range (s.Templates &^ s.Live).Each {
				t := s
				t.Live |= Set(c)
				out = append(out, t)
			}
			if len(out) > 0 {
				return out
			}
			for c := range (s.Live &^ s.Templates).Each {
				t := s
				t.Live &^= Set(c)
				out = append(out, t)
			}
			return out
		},
	}
}

// replaceMembers is the phase in which a roll replaces the control-plane nodes that
// differ from the current template, atOnce at a time.
func replaceMembers(atOnce uint8) change {
	return change{
		text: func(p *Problem, from, to State) string {
			switch {
			case to.Away > from.Away:
				return p.group(cluster.RoleControlPlane) + " is terminated to be replaced"
			case to.Quiet:
				return "the new control-plane node is up, and does not use gossip"
			default:
				return "the new control-plane node is up"
			}
		},
		next: func(_ *Problem, s State, out []State) []State {
			if s.Away > 0 {
				out = append(out, s.returned())
			}
			if s.Away >= atOnce {
				return out
			}
			s.Members.each(func(m Members) {
				if old := m.gossiping() < s.Members.gossiping(); old == s.Quiet {
					t := s
					t.Members, t.Away = m, s.Away+1
					out = append(out, t.settled())
				}
			})
			return out
		},
	}
}
