package runstate

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// ApprovalQuestion asks for the approval of a step by what the step does: "Replace the control plane?"
func ApprovalQuestion(p plan.Problem, s plan.Planned) string {
	what := cmp.Or(p.Summary(s.ID), s.Title, "continue")
	switch {
	case s.ID.Replaces() == cluster.RoleControlPlane:
		what = "replace the control plane"
	case s.ID.CreatesLoadBalancer():
		what = "add a Network Load Balancer"
	}
	return humanize.Capitalize(what) + "?"
}

// A Briefing is what stands above the question of an approval. It leaves out the names of the checks that have passed.
type Briefing struct {
	// Done says what the run has done, and Next what the step does and what a rollback costs.
	Done string
	Next []string
	// CheckFirst is what the run cannot verify, and Warnings what speaks against the step.
	CheckFirst, Warnings []string
	// Meanwhile is what not to do while the question is open.
	Meanwhile []string
}

// Briefing returns the prompt as whole sentences that fit one screen.
func (p ApprovalPrompt) Briefing(c Commands) Briefing {
	b := Briefing{Done: fmt.Sprintf("Muster has replaced %s.", p.Replaced), Meanwhile: p.restrictions}
	if len(p.Verified) > 0 && !p.workloads().HasLosses() {
		b.Done += " All checks have passed."
	}
	if p.Workloads.IsKnown() {
		b.Done += "\n" + humanize.Capitalize(p.describeWorkloads()) + "."
	}

	takes := "It takes about " + humanize.Minutes(max(p.Minutes, 1))
	if p.Downtime.IsZero() {
		takes += ", without API downtime"
	}
	next := fmt.Sprintf("Next is step %d (%s): %s. %s.", p.Step, p.ID, p.Title, takes)
	if p.Why != "" {
		next += " " + humanize.Capitalize(p.Why) + "."
	}
	b.Next = []string{next, "The remaining steps take " + p.timeLeft.String() + ".", p.rollbackCost}

	b.CheckFirst = p.Account.Reminder(c.Target, p.run)
	for _, line := range p.checklist(c) {
		if warning, ok := strings.CutPrefix(line, "warning: "); ok || strings.HasPrefix(line, "not checked") {
			b.Warnings = append(b.Warnings, warning)
		} else {
			b.CheckFirst = append(b.CheckFirst, line)
		}
	}
	if !p.Downtime.IsZero() {
		b.Warnings = append(b.Warnings, "API downtime: "+p.Downtime.Description)
	}
	if p.NoRollback {
		b.Warnings = append(b.Warnings, "there is no rollback afterwards")
	}
	return b
}

// describeRollbackCost says what a rollback costs before step s, and how many more nodes it replaces after it.
func describeRollbackCost(r Record, at Position, s plan.Planned) string {
	f := r.Plan
	if at.Reached == 0 {
		return "The run has changed nothing yet, so there is nothing to roll back."
	}

	now, isKnown := at.rollback(f, r.Control)
	switch {
	case !CanRollBack(f, at.Reached):
		return "A rollback is no longer possible."
	case !isKnown:
		return "What a rollback does is unknown, because the planner's search for it was interrupted."
	case !CanRollBack(f, s.Number):
		return fmt.Sprintf("This is your last chance to roll back, which %s.", now.Summary())
	}

	sentence := fmt.Sprintf("A rollback now %s.", now.Summary())

	role := s.ID.Replaces()
	unmigrated := f.Problem.SizeOf(role) - at.nodesOf(f, role, nil).Migrated
	if n := min(s.Cost.Replaced, unmigrated); n > 0 {
		var more NodeCount
		more.add(role, n)
		sentence += fmt.Sprintf(" After this step, it also replaces %s.", more)
	}

	return sentence
}
