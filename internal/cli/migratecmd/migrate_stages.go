package migratecmd

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// A stage is a part of a plan as an operator thinks of it: consecutive steps.
type stage struct {
	name  string
	steps []plan.Planned
}

// stagesOf splits a plan's steps into those before kOps first updates the cluster, those until the workers are replaced, those
// until the control plane is, and the rest.
func stagesOf(steps []plan.Planned) []stage {
	workers := slices.IndexFunc(steps, func(s plan.Planned) bool { return s.ID.Updates() != "" || s.ID.Replaces() != "" })
	workers = max(workers, 0)
	controlPlane := endOfReplacement(steps, workers, cluster.RoleNode)
	cleanUp := endOfReplacement(steps, controlPlane, cluster.RoleControlPlane)

	return slices.DeleteFunc([]stage{
		{"Prepare", steps[:workers]}, {"Workers", steps[workers:controlPlane]}, {"Control plane", steps[controlPlane:cleanUp]}, {"Clean up", steps[cleanUp:]},
	}, func(s stage) bool { return len(s.steps) == 0 })
}

// endOfReplacement returns the index after the first step from steps[from] on that replaces a role's nodes; from if none does.
func endOfReplacement(steps []plan.Planned, from int, role cluster.Role) int {
	return from + 1 + slices.IndexFunc(steps[from:], func(s plan.Planned) bool { return s.ID.ReplacesAll(role) })
}

// summary says what a stage does. noRollback is the plan's first step that cannot be rolled back.
func (s stage) summary(p plan.Problem, noRollback int) string {
	var phrases []string
	add := func(applies bool, phrase string) {
		if applies && phrase != "" {
			phrases = append(phrases, phrase)
		}
	}

	replaced := 0
	for _, step := range s.steps {
		add(step.NeedsApproval, "wait for your approval")
		add(true, p.Summary(step.ID))
		replaced += step.Cost.Replaced
		if step.ID.Replaces() != "" && !step.ID.IsCanary() {
			add(replaced > 0, "replace "+humanize.Count(replaced, "node"))
			replaced = 0
		}
		add(step.Number == noRollback, "no rollback afterwards")
	}

	return strings.Join(phrases, "; ")
}

func (s stage) minutes() (n int) {
	for _, step := range s.steps {
		n += step.Cost.Minutes
	}
	return max(n, 1)
}
