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
	if areShort := p.Workloads.IsKnown() && p.Workloads.AsBefore < p.Workloads.Total; len(p.Verified) > 0 && !areShort {
		b.Done += " All checks have passed; muster status lists them."
	}
	if p.Workloads.IsKnown() {
		b.Done += "\n" + humanize.Capitalize(p.describeWorkloads()) + "."
	}

	takes := "It takes about " + humanize.Minutes(max(p.Minutes, 1))
	if p.Downtime.IsZero() {
		takes += ", without API downtime"
	}
	b.Next = []string{fmt.Sprintf("Next is step %d (%s): %s.", p.Step, p.ID, p.Title), takes + "."}
	if p.Why != "" {
		b.Next = append(b.Next, humanize.Capitalize(p.Why)+".")
	}
	b.Next = append(b.Next, p.rollbackCost)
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

// describeRollbackCost says how many nodes a rollback replaces before step s, and after it. reached is the last step that was begun.
func describeRollbackCost(f plan.File, reached int, s plan.Planned) string {
	now, afterwards := countMigratedNodes(f, reached), countMigratedNodes(f, s.Number)
	switch {
	case reached == 0:
		return "The run has changed nothing yet, so there is nothing to roll back."
	case !CanRollBack(f, reached):
		return "A rollback is no longer possible."
	case !CanRollBack(f, s.Number):
		return fmt.Sprintf("This is your last chance to roll back, which replaces %s.", humanize.Count(now, "node"))
	case now == afterwards:
		return fmt.Sprintf("A rollback replaces %s, both now and after this step.", humanize.Count(now, "node"))
	}
	return fmt.Sprintf("A rollback now replaces %s. After this step, it replaces %s.", humanize.Count(now, "node"), humanize.Thousands(afterwards))
}

// countMigratedNodes returns how many different nodes a plan replaces up to a step.
func countMigratedNodes(f plan.File, step int) (n int) {
	left := map[bool]int{} // by whether they belong to the control plane
	for _, g := range f.Problem.Groups {
		left[g.Role == cluster.RoleControlPlane] += g.Size()
	}
	for _, s := range f.Steps[:min(step, len(f.Steps))] {
		ofControlPlane := s.ID.Replaces() == cluster.RoleControlPlane
		replaced := min(s.Cost.Replaced, left[ofControlPlane])
		n, left[ofControlPlane] = n+replaced, left[ofControlPlane]-replaced
	}
	return n
}
