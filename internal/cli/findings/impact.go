package findings

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/humanize/columns"
)

const (
	// impactHeading stands above the table of a migration's impact.
	impactHeading = "IMPACT ON WORKLOADS"
	// impactLines is the most lines that the table takes without -v, with its heading.
	impactLines = 12
	// impactIndent is the column at which the text beside a label begins.
	impactIndent = len("  loses data  ")
)

// effectWords has the label of each effect, and what one or several workloads do.
var effectWords = map[audit.Effect]struct{ label, one, many string }{
	audit.LosesData: {"loses data", "loses its data", "lose their data"},
	audit.GoesDown:  {"down", "will be down", "will be down"},
	audit.RunsTwice: {"runs twice", "runs twice", "run twice"},
}

// SummarizeImpact returns one or two sentences that count the affected workloads, without the final period.
func SummarizeImpact(impact *audit.Impact) string {
	counts := countEffects(impact.Count)

	switch {
	case counts == "" && impact.Unknown != "":
		return "It is unknown which workloads will be down"
	case counts == "":
		return "No workload will be down"
	case impact.Unknown != "":
		return "Workloads: " + counts + ". More may be down"
	}

	return "Workloads: " + counts
}

// countEffects returns a text such as "2 will be down, 1 runs twice"; empty if all counts are 0.
func countEffects(count func(audit.Effect) int) string {
	var parts []string
	for _, e := range audit.Effects() {
		if n := count(e); n > 0 {
			parts = append(parts, console.Count(n, effectWords[e].one, effectWords[e].many))
		}
	}

	return strings.Join(parts, ", ")
}

// An impactGroup has the workloads with one cause.
type impactGroup struct {
	effect audit.Effect
	// cause has the lines of the reason and the fix.
	cause []string
	// workloads has NAMESPACE/KIND/NAME of each, and names has lines that name them.
	workloads, names []string
	// nameLines is how many lines of names are printed. The group is left out if that is 0.
	nameLines int
}

// PrintImpact prints the workloads that will lose data, be down or run twice, with the reasons and fixes. Unless all is true, that takes
// at most 12 lines. It prints nothing for nil.
func PrintImpact(w io.Writer, width int, impact *audit.Impact, all bool) {
	if impact == nil {
		return
	}

	fmt.Fprintln(w, "\n"+impactHeading)
	if len(impact.Workloads) == 0 && impact.Unknown == "" {
		fmt.Fprintln(w, "  "+SummarizeImpact(impact)+".")
		return
	}

	room := max(width-impactIndent, minImpactWidth)
	groups, unknown := groupByCause(impact, room), describeUnknownImpact(impact, room, all)
	if all {
		for _, g := range groups {
			printLabeled(w, effectWords[g.effect].label, slices.Concat(g.cause, g.workloads))
		}
		printLabeled(w, "unknown", unknown)

		return
	}

	const headingAndFooter = 2
	shareLines(groups, impactLines-headingAndFooter-len(unknown))

	omitted := 0
	for _, g := range groups {
		names, named := g.fitNames(room)
		omitted += len(g.workloads) - named
		if named > 0 {
			printLabeled(w, effectWords[g.effect].label, slices.Concat(g.cause, names))
		}
	}

	printLabeled(w, "unknown", unknown)
	if omitted > 0 {
		fmt.Fprintf(w, "  To list %s more, add -v.\n", humanize.Thousands(omitted))
	}
}

// minImpactWidth is the least room beside the labels. A narrower terminal breaks the lines itself.
const minImpactWidth = 40

func printLabeled(w io.Writer, label string, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(w, "%-*s%s\n", impactIndent, "  "+label, line)
		label = ""
	}
}

// describeUnknownImpact returns the lines that say why the table may lack workloads. Unless all is true, those are at most two.
func describeUnknownImpact(impact *audit.Impact, width int, all bool) []string {
	if impact.Unknown == "" {
		return nil
	}

	lines := console.FillParagraph(humanize.Capitalize(humanize.Line(impact.Unknown))+".", width)
	if len(lines) > 2 && !all {
		second, _ := columns.Cut(lines[1], width-len(" ..."))
		return []string{lines[0], second + " ..."}
	}

	return lines
}

// groupByCause keeps the order of the rows.
func groupByCause(impact *audit.Impact, width int) (groups []*impactGroup) {
	byCause := map[audit.Cause]*impactGroup{}
	for _, row := range impact.Workloads {
		if byCause[row.Cause] == nil {
			byCause[row.Cause] = &impactGroup{effect: row.Effect, cause: console.FillParagraph(row.Reason+" "+row.Fix, width)}
			groups = append(groups, byCause[row.Cause])
		}
		byCause[row.Cause].workloads = append(byCause[row.Cause].workloads, humanize.Line(row.Workload))
	}

	for _, g := range groups {
		g.names = listNames(g.workloads, 0, width)
	}

	return groups
}

// shareLines gives some lines to the groups. Each effect gets one group before any gets a second, and what is left goes to further names.
func shareLines(groups []*impactGroup, free int) {
	show := func(g *impactGroup) {
		if g.nameLines == 0 && len(g.cause)+1 <= free {
			g.nameLines, free = 1, free-len(g.cause)-1
		}
	}

	for i, g := range groups {
		if i == 0 || groups[i-1].effect != g.effect {
			show(g)
		}
	}

	// Any workload that is down matters more than a second kind of those that run twice.
	for _, isHarmful := range []bool{true, false} {
		chosen := slices.DeleteFunc(slices.Clone(groups), func(g *impactGroup) bool { return (g.effect != audit.RunsTwice) != isHarmful })
		for _, g := range chosen {
			show(g)
		}

		for _, g := range chosen {
			if g.nameLines > 0 {
				more := min(len(g.names)-g.nameLines, free)
				g.nameLines, free = g.nameLines+more, free-more
			}
		}
	}
}

// fitNames returns the lines that name as many of the group's workloads as it has room for.
func (g *impactGroup) fitNames(width int) (lines []string, named int) {
	if g.nameLines == 0 {
		return nil, 0
	}
	if len(g.names) <= g.nameLines {
		return g.names, len(g.workloads)
	}

	lines, named = listNames(g.workloads[:1], 0, width), 1
	for n := 1; n < len(g.workloads); n++ {
		longer := listNames(g.workloads[:n], len(g.workloads)-n, width)
		if len(longer) > g.nameLines {
			break
		}
		lines, named = longer, n
	}

	return lines, named
}

// listNames returns lines with NAMESPACE/NAME of some workloads, and the number of others. A name that is longer than a line is cut.
func listNames(workloads []string, others, width int) (lines []string) {
	var items []string
	for _, workload := range workloads {
		namespace, rest, _ := strings.Cut(workload, "/")
		_, name, _ := strings.Cut(rest, "/")

		item := namespace + "/" + name
		if columns.Count(item) >= width {
			item, _ = columns.Cut(item, width-len("...,"))
			item += "..."
		}
		items = append(items, item)
	}
	if others > 0 {
		items = append(items, humanize.Thousands(others)+" more")
	}

	for i, item := range items {
		if i < len(items)-1 {
			item += ","
		}

		last := len(lines) - 1
		if last >= 0 && columns.Count(lines[last]+" "+item) <= width {
			lines[last] += " " + item
		} else {
			lines = append(lines, item)
		}
	}

	return lines
}
