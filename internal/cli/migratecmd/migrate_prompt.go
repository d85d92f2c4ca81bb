package migratecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

const (
	// screenRows is the height of the smallest terminal for which a screen is laid out.
	screenRows = 24
	// rowsPerCaution is how many rows a caution gets while others need room.
	rowsPerCaution = 2
)

// A prompt is the last screen before a migration starts: the plan, and below it all that the operator consents to.
type prompt struct {
	planText string
	// shown are the cautions that fit on the screen, the most severe last, and above those that do not.
	shown []fittedCaution
	above []caution
	width int
	// free is how many rows are left.
	free int
}

// A fittedCaution is a caution with the number of rows that it may take.
type fittedCaution struct {
	caution
	rows int
}

// newPrompt fits a plan and its cautions into some rows.
func newPrompt(planText string, cautions []caution, width, rows int) prompt {
	p := prompt{planText: planText, width: width}
	slices.SortStableFunc(cautions, func(a, b caution) int {
		return cmp.Compare(slices.Index(audit.Severities(), b.severity), slices.Index(audit.Severities(), a.severity))
	})

	free := rows - strings.Count(planText, "\n") - 2 // the heading has an empty line above it
	for _, c := range cautions {
		p.shown = append(p.shown, fittedCaution{c, min(len(c.fold(width)), rowsPerCaution)})
		free -= p.shown[len(p.shown)-1].rows
	}

	if free < 0 {
		free-- // for the line that counts the cautions above
	}

	for i := 0; free < 0 && i < len(p.shown)-1; {
		if p.shown[i].staysOnScreen {
			i++
			continue
		}
		p.above, free = append(p.above, p.shown[i].caution), free+p.shown[i].rows
		p.shown = slices.Delete(p.shown, i, i+1)
	}

	for i := len(p.shown) - 1; i >= 0; i-- {
		if c := &p.shown[i]; len(c.fold(width))-c.rows <= free {
			free, c.rows = free-(len(c.fold(width))-c.rows), len(c.fold(width))
		}
	}

	p.free = free
	return p
}

// addToPlan adds rows below the plan, unless they would take the room of a caution.
func (p *prompt) addToPlan(text string) bool {
	rows := strings.Count(text, "\n")
	if rows > max(p.free, 0) {
		return false
	}

	p.planText, p.free = p.planText+text, p.free-rows
	return true
}

// printOmitted prints the whole text of each caution that the screen shortens or lacks. Findings are printed elsewhere, with their fixes.
func (p prompt) printOmitted(w io.Writer) {
	omitted := slices.Clone(p.above)
	for _, c := range p.shown {
		if len(c.fold(p.width)) > c.rows || c.details != "" {
			omitted = append(omitted, c.caution)
		}
	}
	omitted = slices.DeleteFunc(omitted, func(c caution) bool { return c.finding != "" })

	for _, heading := range []string{testsHeading, risksHeading} {
		isElsewhere := func(c caution) bool { return cmp.Or(c.heading, risksHeading) != heading }
		for i, c := range slices.DeleteFunc(slices.Clone(omitted), isElsewhere) {
			if i == 0 {
				fmt.Fprintf(w, "\n%s\n", heading)
			}
			console.PrintAdvice(w, p.width, "-", cmp.Or(c.details, c.text+"."))
		}
	}
}

func (p prompt) print(w io.Writer) {
	fmt.Fprintf(w, "\n%s\nBEFORE YOU START\n", p.planText)
	if len(p.above) > 0 {
		fmt.Fprintf(w, "  - %s above the plan. Scroll up to read them all.\n", console.Count(len(p.above), "more warning is", "more warnings are"))
	}

	for _, c := range p.shown {
		prefix := "  - "
		if c.severity.AtLeast(audit.High) {
			prefix = "  ! "
		}
		for _, line := range c.shorten(p.width, c.rows) {
			fmt.Fprintln(w, prefix+line)
			prefix = strings.Repeat(" ", cautionIndent)
		}
	}
}

// describeSideEffects returns the line of a plan that says what every migration does besides; empty if kOps has not previewed that.
func describeSideEffects(v verdict.Verdict, width int) string {
	return describeInPlan(v.Input.Inspection.Previews.DescribeLostActions(), width)
}

// describeInPlan returns the rows of a text below a plan's stages; empty for an empty text.
func describeInPlan(text string, width int) string {
	if text == "" {
		return ""
	}
	return "  " + strings.Join(console.FillParagraph(text, width-len("  ")), "\n  ") + "\n"
}

// describePlan returns a plan's headline and its stages.
func describePlan(file plan.File, width int) string {
	var b strings.Builder
	h := file.Headline()
	headline := fmt.Sprintf("%s, about %s, %s", h.DescribeModes(), humanize.Minutes(max(h.Minutes, 1)), h.DescribeDowntime())
	fmt.Fprintf(&b, "PLAN  %s\n", strings.Join(console.FillParagraph(headline, width-len("PLAN  ")), "\n      "))

	var rows [][]string
	for i, s := range stagesOf(file.StepsToRun()) {
		rows = append(rows, []string{fmt.Sprintf("%d. %s", i+1, s.name), humanize.Minutes(s.minutes()), s.summary(file.Problem, h.NoRollback)})
	}

	console.FoldRowsTo(&b, rows, width)
	return b.String()
}
