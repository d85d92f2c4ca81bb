package migratecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Without -v a step lists no more than this many lines of one kind, and instances of one group.
const (
	maxListed    = 12
	maxInstances = 5
)

// changeSigns are Terraform's.
var changeSigns = map[reconcile.Verb]string{reconcile.Create: "+", reconcile.Update: "~", reconcile.Delete: "-"}

// printStep prints a step: what it runs, what it changes, and in shadow mode its checks.
func (d dryRun) printStep(w io.Writer, s reconcile.PreviewStep, next bool) {
	fmt.Fprintln(w, d.stepTitle(s))
	var lines []string
	if next && len(s.Actions) == 0 && s.Unknown == "" {
		lines = []string{"nothing is left to change in this step"}
	} else {
		lines = slices.Concat(d.truncateUnlessVerbose(d.actionLines(s)), s.Commands, d.truncateUnlessVerbose(resourceChangeLines(s.Changes)), s.SpecDiff, documentLines(s), d.instanceLines(s))
	}

	if !s.Downtime.IsZero() {
		lines = append(lines, "API downtime: "+s.Downtime.Description)
	}

	lines = append(lines, s.Advice...)
	switch {
	case s.Unknown != "" && next:
		lines = append(lines, "cannot be previewed: "+s.Unknown)
	case s.Unknown != "" && d.verbose:
		lines = append(lines, "the details depend on earlier steps: "+s.Unknown)
	case s.Unknown != "":
		lines = append(lines, "the details depend on earlier steps")
	}

	for _, g := range stepChecks(s) {
		lines = append(lines, formatCheckResultLine(g))
	}

	for _, line := range lines {
		fmt.Fprintln(w, "       "+line)
	}
}

// stepTitle returns a step's first line, as muster plan writes it.
func (d dryRun) stepTitle(s reconcile.PreviewStep) string {
	var marks []string
	if d.Direction == journal.Forward {
		marks = d.cfg.Plan.Labels(d.cfg.Plan.Steps[s.Number-1])
	}

	switch {
	case s.Begun:
		marks = append(marks, "already started")
	case s.Approved:
		marks = append(marks, "already approved")
	}

	title := fmt.Sprintf("%3d  %s (%s)", s.Number, s.Title, s.ID)
	if len(marks) > 0 {
		title += "  [" + strings.Join(marks, "; ") + "]"
	}

	return title
}

// actionLines describes the actions that add something to the step's title and instances. A rollback's replacements do: they
// say why each instance has to go.
func (d dryRun) actionLines(s reconcile.PreviewStep) (lines []string) {
	for _, a := range s.Actions {
		listed := slices.Contains(s.Instances, journal.Machine{Group: a.Group, Name: a.Node})
		isReplacement := a.Node != "" && s.ID.Replaces() != "" && !runstate.IsCanaryLaunch(a.ID)
		givesReason := listed && d.Direction != journal.Forward

		switch {
		case a.What == s.Title, a.Writes != "": // the title or the document says it
		case isReplacement && !givesReason: // the list of instances says it
		case a.Node != "" && !strings.Contains(a.What, a.Node):
			lines = append(lines, a.Node+": "+a.What)
		default:
			lines = append(lines, a.What)
		}
	}

	return lines
}

func resourceChangeLines(changes []reconcile.Change) (lines []string) {
	for _, c := range changes {
		line := fmt.Sprintf("%s %s %s", changeSigns[c.Verb], c.Kind, c.Name)
		if c.Detail != "" {
			line += " (" + c.Detail + ")"
		}
		lines = append(lines, line)
	}

	return lines
}

// documentLines returns the documents that a step writes, each below the action that writes it.
func documentLines(s reconcile.PreviewStep) (lines []string) {
	for _, a := range s.Actions {
		if a.Writes != "" && a.What != s.Title {
			lines = append(lines, a.What+":")
		}
		for line := range strings.Lines(a.Writes) {
			lines = append(lines, "  "+strings.TrimSuffix(line, "\n"))
		}
	}

	return lines
}

// instanceLines lists the instances that a step replaces, by instance group.
func (d dryRun) instanceLines(s reconcile.PreviewStep) (lines []string) {
	var groups []string
	ids := map[string][]string{}
	for _, m := range s.Instances {
		if ids[m.Group] == nil {
			groups = append(groups, m.Group)
		}
		ids[m.Group] = append(ids[m.Group], m.Name)
	}

	for _, group := range groups {
		list := strings.Join(ids[group], ", ")
		if more := len(ids[group]) - maxInstances; more > 0 && !d.verbose {
			list = fmt.Sprintf("%s and %s more (-v lists all)", strings.Join(ids[group][:maxInstances], ", "), humanize.Thousands(more))
		}
		lines = append(lines, fmt.Sprintf("-/+ %s of %s: %s", humanize.Count(len(ids[group]), "instance"), group, list))
	}

	lines = d.truncateUnlessVerbose(lines)
	if unnamed := s.Replaces - len(s.Instances); unnamed > 0 {
		lines = append(lines, fmt.Sprintf("-/+ about %s, chosen when the step starts", humanize.Count(unnamed, "instance")))
	}

	return lines
}

func (d dryRun) truncateUnlessVerbose(lines []string) []string {
	if d.verbose || len(lines) <= maxListed+1 {
		return lines
	}
	return append(lines[:maxListed], fmt.Sprintf("... and %s more (-v lists all)", humanize.Thousands(len(lines)-maxListed)))
}

// stepChecks returns the checks after a step's actions that were evaluated, without repetitions.
func stepChecks(s reconcile.PreviewStep) (checks []reconcile.PreviewGate) {
	for _, a := range s.Actions {
		for _, g := range a.Gates {
			g.Took = 0 // so that repetitions are equal
			isEvaluated := g.Verdict != ""
			if isEvaluated && !g.Custom && !slices.Contains(checks, g) {
				checks = append(checks, g)
			}
		}
	}

	return checks
}

func formatCheckResultLine(g reconcile.PreviewGate) string {
	result := string(g.Verdict)
	switch {
	case g.NotYet:
		result = "not yet"
	case g.Verdict == journal.Fail:
		result = "failed"
	}

	return strings.TrimSuffix(fmt.Sprintf("%-9s %s: %s", result, g.Name, g.Reason), ": ")
}
