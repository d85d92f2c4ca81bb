package plan

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
)

// A transition leads from a state to any of several. next appends those states to out, and appends none if there is
// nothing to change.
type transition struct {
	// text describes one such transition.
	text func(p *Problem, from, to State) string
	next func(p *Problem, s State, out []State) []State
	// byAutoscaler events are listed as one.
	byAutoscaler bool
}

// events returns what may happen at any moment, outside the plan's control. A reboot is not among them: it changes no
// state, and the boot invariant requires that every node would survive one in every state.
func events() []transition {
	return []transition{
		{
			text: func(p *Problem, _, _ State) string {
				return fmt.Sprintf("%s fails", p.describeNode(cluster.RoleControlPlane))
			},
			next: func(_ *Problem, s State, out []State) []State {
				if s.ControlPlaneDown > 0 {
					return out // no order of steps survives two failures
				}
				s.ControlPlane.eachWithOneRemoved(func(m ControlPlaneNodes) {
					t := s
					t.ControlPlane, t.ControlPlaneDown = m, 1
					out = append(out, t.WithRecordsUpdated())
				})
				return out
			},
		},
		{
			text: func(_ *Problem, _, to State) string {
				if to.ControlPlaneTemplateNoGossip {
					return "a control-plane node is replaced by one that does not use gossip"
				}
				return "a control-plane node is replaced by one with another address"
			},
			next: func(_ *Problem, s State, out []State) []State {
				if s.ControlPlaneDown == 0 {
					return out
				}
				return append(out, s.withControlPlaneNodeReplaced())
			},
		},
		{
			byAutoscaler: true,
			text: func(_ *Problem, from, to State) string {
				return "the autoscaler adds a worker with " + (to.RunningWorkers &^ from.RunningWorkers).Describe()
			},
			next: func(p *Problem, s State, out []State) []State {
				for c := range (s.WorkerTemplates &^ s.RunningWorkers).Each {
					if p.whyCannotJoin(s, c) != "" {
						continue // it never becomes a node
					}
					t := s
					t.RunningWorkers |= ClassSet(c)
					out = append(out, t)
				}
				return out
			},
		},
		{
			byAutoscaler: true,
			text: func(_ *Problem, from, to State) string {
				return "the autoscaler removes the last worker with " + (from.RunningWorkers &^ to.RunningWorkers).Describe()
			},
			next: func(_ *Problem, s State, out []State) []State {
				if s.RunningWorkers.Len() < 2 {
					return out
				}
				for c := range s.RunningWorkers.Each {
					t := s
					t.RunningWorkers &^= ClassSet(c)
					out = append(out, t)
				}
				return out
			},
		},
		{
			text: func(*Problem, State, State) string { return "an address of the load balancer changes" },
			next: func(p *Problem, s State, out []State) []State {
				if s.NLBAddressChanged || !s.NLBExists || p.BalancerAddresses == 1 || !(s.RunningWorkers|s.WorkerTemplates).hasAny(Hybrid, None) {
					return out
				}
				s.NLBAddressChanged = true
				return append(out, s)
			},
		},
		{
			text: func(*Problem, State, State) string { return "someone else edits the spec" },
			next: func(_ *Problem, s State, out []State) []State {
				if s.SpecEditedByOthers {
					return out
				}
				s.SpecEditedByOthers = true
				return append(out, s)
			},
		},
		{
			text: func(*Problem, State, State) string { return "within a minute, kOps deletes dns-controller" },
			next: func(_ *Problem, s State, out []State) []State {
				if !s.DNSControllerPruning || s.DNSControllerProtected {
					return out
				}
				s.DNSControllerPruning, s.DNSControllerDeployed = false, false
				return append(out, s)
			},
		},
		{
			text: func(*Problem, State, State) string {
				return "muster stops or loses its peers, and dns-controller overwrites the temporary gossip record"
			},
			next: func(_ *Problem, s State, out []State) []State {
				if !s.TemporaryRecord || !s.isPublishing() {
					return out
				}
				s.TemporaryRecord = false
				return append(out, s)
			},
		},
	}
}

func (s Classes) hasAny(classes ...Class) bool { return s&ClassSet(classes...) != 0 }
