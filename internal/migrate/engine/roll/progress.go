package roll

import (
	"fmt"

	"github.com/muster-dev/muster/internal/humanize"
)

// Progress is how far a roll has come.
type Progress struct {
	// Done of Total nodes have been replaced, or were up to date.
	Done, Total int
	// Validated is false if the cluster fails validation, and the roll goes on only to replace broken instances.
	Validated bool
	// Working are the IDs of the control-plane instances that are available.
	Working []string
}

func (p Progress) String() string {
	return fmt.Sprintf("%s of %s nodes are up to date", humanize.Thousands(p.Done), humanize.Thousands(p.Total))
}

// progress counts the replaced and total nodes of a rolling update.
func (v *view) progress() Progress {
	progress := Progress{Validated: len(v.blockers()) == 0}

	for _, g := range v.groups {
		for _, i := range g.instances {
			if g.ControlPlane && i.status == available {
				progress.Working = append(progress.Working, i.ID)
			}
		}

		if g.rolled {
			progress.Done += max(min(g.availableNewNodeCount(), g.Desired-g.outdatedInstanceCount()), 0)
			progress.Total += g.Desired
		}
	}

	return progress
}
