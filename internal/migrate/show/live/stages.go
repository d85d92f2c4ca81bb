package live

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// A Stage is a part of a plan as an operator thinks of it: consecutive steps.
type Stage struct {
	Name  string
	Steps []plan.Planned
}

// stageProgress is how far a stage has come.
type stageProgress struct {
	Stage
	// replaced of total nodes have been replaced. total is 0 while it is unknown.
	replaced, total int
}

func (s stageProgress) has(step int) bool {
	return slices.ContainsFunc(s.Steps, func(p plan.Planned) bool { return p.Number == step })
}

// describe returns the stage's name and progress. done is the number of the last step that has ended.
func (s stageProgress) describe(current, done int) span {
	text := s.Name
	if s.total > 0 {
		text += ": " + humanize.Thousands(s.replaced) + " of " + humanize.Thousands(max(s.total, s.replaced))
	}
	switch {
	case s.Steps[len(s.Steps)-1].Number <= done:
		return span{s.Name + ": done", green}
	case s.has(current):
		return span{"> " + text, bold}
	}
	return span{text, plain}
}

// measureStages returns the stages of a pass, with the nodes that the journal's entries count as replaced.
func measureStages(cfg Config, pass runstate.Pass) (all []stageProgress) {
	stages := cfg.Stages
	if pass.Direction != journal.Forward {
		stages = rollbackStages(pass.Steps)
	}
	for _, s := range stages {
		count := runstate.CountReplaced(cfg.Plan, runstate.Pass{Number: pass.Number, Steps: s.Steps}, cfg.Journal)
		p := stageProgress{Stage: s, replaced: count.Workers + count.ControlPlane}
		for _, step := range s.Steps {
			// A rollback replaces only the nodes that were migrated, and Muster does not count those that the operator replaces.
			if pass.Direction == journal.Forward && !cfg.OperatorApplies {
				p.total += step.Cost.Replaced
			}
		}
		all = append(all, p)
	}
	return all
}

// rollbackStages splits a rollback after the replacement of each role's nodes, whose order depends on how far the migration came.
func rollbackStages(steps []plan.Planned) (all []Stage) {
	names := map[cluster.Role]string{cluster.RoleNode: "Workers", cluster.RoleControlPlane: "Control plane"}
	from := 0
	for i, s := range steps {
		if role := s.ID.Replaces(); role != "" && s.ID.ReplacesAll(role) {
			all, from = append(all, Stage{names[role], steps[from : i+1]}), i+1
		}
	}
	if len(all) > 0 && from < len(steps) {
		all = append(all, Stage{"Clean up", steps[from:]})
	}
	return all
}

// describeTimeLeft says how long the pass will take without the operator's waits, and when it next needs an approval.
func (m *model) describeTimeLeft(now time.Time) string {
	left := m.left.At(now)
	if left.Minutes == 0 {
		return ""
	}

	backup := ""
	if m.problem.AwaitsBackup(m.step) {
		backup = left.DescribeBackup()
	}

	text := "About " + humanize.Minutes(left.Minutes) + " left" + backup + "."
	if left.ApprovalStep > 0 && m.waiting == "" {
		text += " The next approval is due in about " + humanize.Minutes(left.ApprovalMinutes) + "."
	}

	return text
}
