package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

// Plan renders a plan for a terminal, the verdict first. It does not fold lines.
func Plan(f plan.File) string {
	p := f.Problem
	if f.Refused != nil {
		return NoPlanHeading(p) + refusalText(*f.Refused)
	}
	var b strings.Builder
	if len(f.Steps) == 0 {
		fmt.Fprintf(&b, "Nothing to do: %s is already in DNS mode %s.\n", p.Cluster, plan.DNSMode(p.To))
		writeSection(&b, "ALREADY BROKEN", f.Certificate.Excused)
		writeSection(&b, "RISKS", f.Certificate.Risks)
		return b.String()
	}
	h := f.Headline()
	fmt.Fprintf(&b, "Plan %s for %s: %s.\n%s\n", f.ShortID(), p.Cluster, h, describeTerms(f))
	if text := describeExtraInstances(p); text != "" && plan.ReplacesWorkers(f.Steps) {
		fmt.Fprintln(&b, text)
	}
	if why := p.WhyManual(); why != "" {
		writeSection(&b, "MANUAL PLAN", []string{why})
	}
	writeSection(&b, "ALREADY BROKEN", f.Certificate.Excused)
	b.WriteString("\n")
	for _, s := range f.StepsToRun() {
		fmt.Fprintf(&b, "%3d  %s (%s)", s.Number, s.Title, s.ID)
		if marks := f.Labels(s); len(marks) > 0 {
			fmt.Fprintf(&b, "  [%s]", strings.Join(marks, "; "))
		}
		fmt.Fprintf(&b, "\n       %s\n", s.Why)
	}
	fmt.Fprintf(&b, "\n%s\n", describeProof(f))
	if plan.ReplacesWorkers(f.Steps) {
		fmt.Fprintf(&b, "Replacements: %s; %s.\n", f.DescribeWorkerReplacements(), p.DescribeLimit())
		if p.Via != plan.Lab && p.WhyManual() == "" {
			fmt.Fprintln(&b, "Deployments' pods briefly run twice. Muster creates short-lived trial pods.")
		}
	}
	for _, d := range h.Downtime {
		fmt.Fprintf(&b, "API downtime in step %d: %s.\n", d.Step, d.Description)
	}
	if p.Via != plan.Lab {
		operatorApplies := p.Via == plan.Terraform || p.WhyManual() != "" // a plan does not know whether its run gets --terraform
		text, _ := tested.Describe(f.Plan, operatorApplies)
		fmt.Fprintln(&b, text)
	}
	writeSection(&b, "RISKS", f.Certificate.Risks)
	writeSection(&b, "ASSUMPTIONS", assumptions(f))
	return b.String()
}

// describeExtraInstances returns the sentence about extra instances and the soak; empty if Muster never replaces the plan's workers.
func describeExtraInstances(p plan.Problem) string {
	text := p.ReplacedByMuster().DescribeExtraInstances()
	if text != "" && p.Via == plan.Terraform { // a plan does not know whether its run gets the flag
		return "With --terraform: " + text
	}
	return text
}

func writeSection(b *strings.Builder, heading string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(b, "\n%s\n- %s\n", heading, strings.Join(items, "\n- "))
	}
}

// describeTerms returns the sentences that follow the figures of the headline: rollback, approvals, and what stays on nodes.
func describeTerms(f plan.File) string {
	h := f.Headline()
	text := "Rollback is " + h.DescribeRollback() + ". " + h.DescribeApprovals()
	if f.Problem.Via == plan.Lab { // its nodes are simulated with Muster's own binaries
		return text
	}
	return text + " The plan " + h.DescribeInstalls() + "."
}

// describeProof returns a sentence that says what the search has proven of a plan with steps.
func describeProof(f plan.File) string {
	result := "every node can always reach the API"
	if len(f.Certificate.Excused) > 0 {
		result = "the steps break nothing that works now"
	}
	if slices.ContainsFunc(f.Headline().Downtime, func(d plan.StepDowntime) bool { return !d.ExternalOnly }) {
		result += ", apart from the API downtime"
	}
	return fmt.Sprintf("Checked %s of reboots, scaling and control-plane failure: %s.", humanize.Count(f.Certificate.States, "state"), result)
}

// assumptions returns what the proof assumes of this cluster, and then the limits of the model; nil for a refusal.
func assumptions(f plan.File) (all []string) {
	if f.Certificate == nil {
		return nil
	}
	starts := f.Problem.Starts
	for i, s := range starts {
		switch facts := strings.Join(s.Assumes, ", and "); {
		case facts == "":
		case len(starts) == 1:
			all = append(all, facts+"; if not, a check stops the run")
		default:
			all = append(all, fmt.Sprintf("possible case %d of %d (the plan is checked for each, and a check stops the run where a step does not apply): %s", i+1, len(starts), facts))
		}
	}
	return append(all, f.Certificate.Assumptions...)
}

// NoPlanHeading returns the first lines of a refusal.
func NoPlanHeading(p plan.Problem) string {
	return fmt.Sprintf("No plan for %s: %s -> %s, via %s.\n\n", p.Cluster, plan.DNSMode(p.StartMode()), plan.DNSMode(p.To), p.Via)
}

// refusalText renders why there is no plan, with a counterexample and the operator's options.
func refusalText(r plan.Refusal) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Reason: %s.\n", r.Why)
	if r.Invariant != "" {
		fmt.Fprintf(&b, "\n%s For example:\n%s", describeViolation(r), numberLines(r.Trace))
	}
	writeSection(&b, "OPTIONS", options(r))
	return b.String()
}

// describeViolation returns a sentence that says what would go wrong without a plan.
func describeViolation(r plan.Refusal) string {
	return "If you use kOps's commands alone, " + plan.DescribeViolation(r.Invariant) + "."
}

// options returns what would make a plan possible.
func options(r plan.Refusal) (all []string) {
	for _, w := range r.Alternatives {
		all = append(all, "plan with "+w)
	}
	for _, s := range r.Settle {
		all = append(all, "there is a plan if "+s+"; let Muster read that, and plan again")
	}
	return all
}

// Proposal renders whether a proposed order of migration steps is safe, with its cost or a counterexample.
func Proposal(p plan.Proposal) string {
	var b strings.Builder
	if !p.Safe() {
		v := p.Violations[0]
		fmt.Fprintf(&b, "That order is unsafe: at step %d, %s. For example:\n%s", v.Step, plan.DescribeViolation(v.Invariant), numberLines(v.Trace))
		for _, v := range p.Violations[1:] {
			fmt.Fprintf(&b, "It also violates %q, at step %d: %s\n", v.Invariant, v.Step, v.Trace[len(v.Trace)-1])
		}
		if len(p.SafeOrder) > 0 {
			fmt.Fprintf(&b, "A safe order: %s.\n", plan.JoinIDs(p.SafeOrder))
		}
		return b.String()
	}
	b.WriteString("That order is safe")
	if !p.ReachesGoal {
		b.WriteString(", but does not complete the migration")
	}
	fmt.Fprintf(&b, ": %s replaced, about %s.\n", humanize.Count(p.Cost.Replaced, "node"), humanize.Minutes(p.Cost.Minutes))
	return b.String()
}

func numberLines(lines []string) string {
	var b strings.Builder
	for i, l := range lines {
		fmt.Fprintf(&b, "%3d. %s\n", i+1, l)
	}
	return b.String()
}
