package plan

import "slices"

// ControlPlaneHealth says which control-plane nodes of a real cluster do not work at the moment.
//
// It is not part of a [Start]. The model replaces a node that is down from the current launch template, while a real one may
// recover as it was launched; and a search that starts with a node down finds no rollback that replaces it.
type ControlPlaneHealth struct {
	// Down describes each node that is missing or does not work, and Unknown each of which that is not known.
	Down, Unknown []string
}

// Problems describes the nodes that are not known to be up.
func (h ControlPlaneHealth) Problems() []string { return slices.Concat(h.Down, h.Unknown) }

// Apply returns observed states with the health added, for the evaluation of preconditions.
func (h ControlPlaneHealth) Apply(seen []State) (states []State) {
	for _, s := range seen {
		if len(h.Down) == 0 {
			states = append(states, s)
		}
		if len(h.Problems()) > 0 {
			s.ControlPlaneDown = max(s.ControlPlaneDown, 1)
			states = append(states, s)
		}
	}
	return states
}

// IsControlPlaneUp reports whether the precondition is that every control-plane node is up.
func (n Precondition) IsControlPlaneUp() bool { return n.Description == controlPlaneUp.text }
