package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// Detail is one aspect of a step.
type Detail struct {
	Label string
	Lines []string
}

// Explain renders one step in full.
func (f File) Explain(s Planned) string {
	var b strings.Builder
	fmt.Fprintf(&b, "step %d of %d   %s\n  %s\n", s.Number, len(f.Steps), s.Title, s.Why)
	for _, d := range f.Details(s) {
		for _, line := range d.Lines {
			fmt.Fprintf(&b, "  %-13s  %s\n", d.Label, line)
			d.Label = ""
		}
	}
	return b.String()
}

// Details returns a step's description apart from its title and its reason.
func (f File) Details(s Planned) (all []Detail) {
	add := func(label string, lines ...string) {
		if len(lines) > 0 {
			all = append(all, Detail{label, lines})
		}
	}
	replaces := s.ID.Replaces() != ""
	add("how", s.How...)
	if replaces {
		add("applies to", f.describeReplacedGroups(s)...)
	}
	if s.ID.ReplacesAll(cluster.RoleNode) {
		add("limit", f.Problem.describeLimit())
	}
	add("checks before", s.Gates...)
	if replaces && f.Problem.whoReplacesWorkers() == byMuster {
		add("checks during", "each new node and its critical pods become Ready")
	}
	add("what happens", s.Effects...)
	add("may happen", s.Meanwhile...)
	add("afterwards", strings.Split(s.After, "; ")...)
	add("checked", humanize.Count(s.States, "state"))
	add("takes", fmt.Sprintf("about %s, %s replaced", humanize.Minutes(s.Cost.Minutes), humanize.Count(s.Cost.Replaced, "node")))
	if d := f.downtimeOf(s); !d.IsZero() {
		add("API downtime", d.Description)
	}
	if s.NeedsApproval {
		add("approval", "waits for approval before it starts")
	}
	add("rollback", f.describeRollbackAfter(s)...)
	return all
}

func (f File) describeRollbackAfter(s Planned) []string {
	i := slices.IndexFunc(f.Rollbacks, func(w PlannedRollback) bool { return w.After == s.Number })
	if i < 0 {
		return []string{"unknown, because the search for it was interrupted"}
	}
	switch w := f.Rollbacks[i]; {
	case w.WhyImpossible != "":
		return []string{"not possible afterwards: " + w.WhyImpossible}
	case len(w.Steps) == 0:
		return []string{"nothing to undo"}
	default:
		return append([]string{fmt.Sprintf("%s (checked in %s)", JoinIDs(w.Steps), humanize.Count(w.States, "state"))}, f.Problem.keptNodesNote(w)...)
	}
}

func (f File) describeReplacedGroups(s Planned) (lines []string) {
	for _, g := range f.Problem.groupsWithRole(s.ID.Replaces()) {
		lines = append(lines, fmt.Sprintf("instance group %s, which has %s", g.Name, humanize.Count(g.Size(), "node")))
	}
	return lines
}
