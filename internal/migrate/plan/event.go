package plan

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
)

// A transition leads from a state to any of several. next appends those states to out, and appends none if there is
// nothing to change.
type change struct {
	// text describes one such transition.
	text func(p *Problem, from, to State) string
	next func(p *Problem, s State, out []State) []State
}

// events returns what may happen at any moment, outside the plan's control. A reboot is not among them: it changes no
// state, and the boot invariant requires that every node would survive one in every state.
func events() []change {
	return []change{
		{
			text: func(p *Problem, _, _ State) string {
				return fmt.Sprintf("%s fails", p.group(cluster.RoleControlPlane))
			},
			next: func(_ *Problem, s State, out []State) []State {
				if s.Away > 0 {
					return out // no order of steps survives two failures
				}
				s.Members.each(func(m Members) {
					t := s
					t.Members, t.Away = m, 1
					out = append(out, t.settled())
				})
				return out
			},
		},
		{
			text: func(_ *Problem, _, to State) string {
				if to.Quiet {
					return "a control-plane node is replaced by one that does not use gossip"
				}
				return "a control-plane node is replaced by one with another address"
			},
			next: func(_ *Problem, s State, out []State) []State {
				if s.Away == 0 {
					return out
				}
				return append(out, s.returned())
			},
		},
		{
			text: func(_ *Problem, from, to State) string {
				return "the autoscaler adds a worker with " + (to.Live &^ from.Live).describe()
			},
			next: func(p *Problem, s State, out []State) []State {
				for c := range (s.Templates &^ s.Live).Each {
					if p.bootFault(s, c) != "" {
						continue // it never becomes a node
					}
					t := s
					t.Live |= Set(c)
					out = append(out, t)
				}
				return out
			},
		},
		{
			text: func(_ *Problem, from, to State) string {
				return "the autoscaler removes the last worker with " + (from.Live &^ to.Live).describe()
			},
			next: func(_ *Problem, s State, out []State) []State {
				if s.Live.Len() < 2 {
					return out
				}
				for c := range s.Live.Each {
					t := s
					t.Live &^= Set(c)
					out = append(out, t)
				}
				return out
			},
		},
		{
			text: func(*Problem, State, State) string { return "an address of the load balancer changes" },
			next: func(p *Problem, s State, out []State) []State {
				if s.Moved || !s.Network || p.BalancerAddresses == 1 || !(s.Live|s.Templates).has(Hybrid, None) {
					return out
				}
				s.Moved = true
				return append(out, s)
			},
		},
		{
			text: func(*Problem, State, State) string { return "someone else edits the spec" },
			next: func(_ *Problem, s State, out []State) []State {
				if s.Edited {
					return out
				}
				s.Edited = true
				return append(out, s)
			},
		},
		{
			text: func(*Problem, State, State) string { return "within a minute, kOps deletes dns-controller" },
			next: func(_ *Problem, s State, out []State) []State {
				if !s.Pruning || s.Kept {
					return out
				}
				s.Pruning, s.Controller = false, false
				return append(out, s)
			},
		},
		{
			text: func(*Problem, State, State) string {
				return "muster stops or loses its peers, and dns-controller overwrites the temporary gossip record"
			},
			next: func(_ *Problem, s State, out []State) []State {
				if !s.Bridge || !s.publishing() {
					return out
				}
				s.Bridge = false
				return append(out, s)
			},
		},
	}
}

func (s Classes) has(classes ...Class) bool { return s&Set(classes...) != 0 }
