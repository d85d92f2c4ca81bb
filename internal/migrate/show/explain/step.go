package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// detail is one aspect of a step.
type detail struct {
	Label string
	Lines []string
}

// Step renders one step in full.
func Step(f plan.File, s plan.Planned) string {
	var b strings.Builder
	fmt.Fprintf(&b, "step %d of %d   %s\n  %s\n", s.Number, len(f.Steps), s.Title, s.Why)
	for _, d := range details(f, s) {
		for _, line := range d.Lines {
			fmt.Fprintf(&b, "  %-13s  %s\n", d.Label, line)
			d.Label = ""
		}
	}
	return b.String()
}

// details returns a step's description apart from its title and its reason.
func details(f plan.File, s plan.Planned) (all []detail) {
	add := func(label string, lines ...string) {
		if len(lines) > 0 {
			all = append(all, detail{label, lines})
		}
	}
	replaces := s.ID.Replaces() != ""
	add("how", s.How...)
	if replaces {
		add("applies to", describeInstanceGroupsReplacedByStep(f, s)...)
	}
	if s.ID.ReplacesAll(cluster.RoleNode) {
		add("limit", f.Problem.DescribeLimit())
		if text := describeExtraInstances(f.Problem); text != "" {
			add("meanwhile", text)
		}
	}
	add("checks before", s.Gates...)
	if replaces && f.Problem.MusterReplacesWorkers() {
		add("checks during", "each new node and its critical pods become Ready")
	}
	add("what happens", s.Effects...)
	add("may happen", s.Meanwhile...)
	add("afterwards", strings.Split(s.After, "; ")...)
	add("checked", humanize.Count(s.States, "state"))
	add("takes", fmt.Sprintf("about %s, %s replaced", humanize.Minutes(max(s.Cost.Minutes, 1)), humanize.Count(s.Cost.Replaced, "node")))
	if d := f.DowntimeOf(s); !d.IsZero() {
		add("API downtime", d.Description)
	}
	if s.NeedsApproval {
		add("approval", "waits for approval before it starts")
	}
	add("rollback", describeRollbackAfterStep(f, s)...)
	return all
}

func describeRollbackAfterStep(f plan.File, s plan.Planned) []string {
	all := f.RollbacksToOffer()
	i := slices.IndexFunc(all, func(w plan.PlannedRollback) bool { return w.After == s.Number })
	if i < 0 {
		return []string{"unknown, because the search for it was interrupted"}
	}
	switch w := all[i]; {
	case w.WhyImpossible != "":
		return []string{"not possible afterwards: " + w.WhyImpossible}
	case len(w.Steps) == 0:
		return []string{"nothing to undo"}
	default:
		lines := []string{
			fmt.Sprintf("%s (checked in %s)", plan.JoinIDs(w.Steps), humanize.Count(w.States, "state")),
			"it takes about " + humanize.Minutes(runstate.RollbackMinutesAfter(f, s.Number)),
		}
		if slices.ContainsFunc(w.Steps, func(id plan.StepID) bool { return id.Replaces() != "" && !id.IsCanary() }) {
			lines = append(lines, plan.KeptNodes)
		}
		return lines
	}
}

func describeInstanceGroupsReplacedByStep(f plan.File, s plan.Planned) (lines []string) {
	for _, g := range f.Problem.GroupsWithRole(s.ID.Replaces()) {
		lines = append(lines, fmt.Sprintf("instance group %s, which has %s", g.Name, humanize.Count(g.Size(), "node")))
	}
	return lines
}
