package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// Text renders a plan for a terminal, the verdict first. It does not fold lines.
func (f File) Text() string {
	p := f.Problem
	if f.Refused != nil {
		return p.NoPlanHeading() + f.Refused.Text()
	}
	var b strings.Builder
	if len(f.Steps) == 0 {
		fmt.Fprintf(&b, "Nothing to do: %s is already in DNS mode %s.\n", p.Cluster, DNSMode(p.To))
		writeSection(&b, "ALREADY BROKEN", f.Certificate.Excused)
		writeSection(&b, "RISKS", f.Certificate.Risks)
		return b.String()
	}
	h := f.Headline()
	fmt.Fprintf(&b, "Plan %s for %s: %s.\n%s\n", f.ShortID(), p.Cluster, h, f.DescribeTerms())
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
	fmt.Fprintf(&b, "\n%s\n", f.DescribeProof())
	if slices.ContainsFunc(f.Steps, func(s Planned) bool { return s.ID.ReplacesAll(cluster.RoleNode) }) {
		fmt.Fprintf(&b, "Replacements: %s; %s.\n", f.DescribeWorkerReplacements(), p.describeLimit())
	}
	for _, d := range h.Downtime {
		fmt.Fprintf(&b, "API downtime in step %d: %s.\n", d.Step, d.Description)
	}
	writeSection(&b, "RISKS", f.Certificate.Risks)
	writeSection(&b, "ASSUMPTIONS", f.Assumptions())
	return b.String()
}

func writeSection(b *strings.Builder, heading string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(b, "\n%s\n- %s\n", heading, strings.Join(items, "\n- "))
	}
}

// DescribeTerms returns the sentences that follow the figures of the headline: rollback, approvals, and what stays on nodes.
func (f File) DescribeTerms() string {
	h := f.Headline()
	text := "Rollback is " + h.DescribeRollback() + ". " + h.DescribeApprovals()
	if f.Problem.Via == Lab { // its nodes are simulated with Muster's own binaries
		return text
	}
	return text + " The plan " + h.DescribeInstalls() + "."
}

// DescribeProof returns a sentence that says what the search has proven of a plan with steps.
func (f File) DescribeProof() string {
	result := "every node can always reach the API"
	if len(f.Certificate.Excused) > 0 {
		result = "the steps break nothing that works now"
	}
	for _, d := range f.Headline().Downtime {
		if !d.ExternalOnly {
			result += ", apart from the API downtime"
			break
		}
	}
	return fmt.Sprintf("Checked %s of reboots, scaling and control-plane failure: %s.", humanize.Count(f.Certificate.States, "state"), result)
}

// Assumptions returns what the proof assumes of this cluster, and then the limits of the model; nil for a refusal.
func (f File) Assumptions() (all []string) {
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
func (p Problem) NoPlanHeading() string {
	return fmt.Sprintf("No plan for %s: %s -> %s, via %s.\n\n", p.Cluster, DNSMode(p.From), DNSMode(p.To), p.Via)
}

// Text renders a refusal.
func (r Refusal) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Reason: %s.\n", r.Why)
	if r.Invariant != "" {
		fmt.Fprintf(&b, "\n%s For example:\n%s", r.DescribeViolation(), numberLines(r.Trace))
	}
	writeSection(&b, "OPTIONS", r.Options())
	return b.String()
}

// DescribeViolation returns a sentence that says what would go wrong without a plan.
func (r Refusal) DescribeViolation() string {
	return "If you use kOps's commands alone, " + describeViolation(r.Invariant) + "."
}

// Options returns what would make a plan possible.
func (r Refusal) Options() (all []string) {
	for _, w := range r.Alternatives {
		all = append(all, "plan with "+w)
	}
	for _, s := range r.Settle {
		all = append(all, "there is a plan if "+s+"; let Muster read that, and plan again")
	}
	return all
}

// Text renders whether a proposed order of migration steps is safe, with its cost or a counterexample.
func (p Proposal) Text() string {
	var b strings.Builder
	if !p.Safe() {
		v := p.Violations[0]
		fmt.Fprintf(&b, "That order is unsafe: at step %d, %s. For example:\n%s", v.Step, describeViolation(v.Invariant), numberLines(v.Trace))
		for _, v := range p.Violations[1:] {
			fmt.Fprintf(&b, "It also violates %q, at step %d: %s\n", v.Invariant, v.Step, v.Trace[len(v.Trace)-1])
		}
		if len(p.SafeOrder) > 0 {
			fmt.Fprintf(&b, "A safe order: %s.\n", JoinIDs(p.SafeOrder))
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
